package belvedere.junit;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/** A client of the control API. It remembers what it has broken, so that {@link #heal} can undo it. */
public final class Belvedere {
  static final ObjectMapper JSON = new ObjectMapper();
  static final Duration TIMEOUT = Duration.ofMinutes(5);
  private static final HttpClient HTTP =
      HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).proxy(HttpClient.Builder.NO_PROXY).build();

  /** An error response of the control API. */
  public static final class ControlException extends RuntimeException {
    public final int status;

    ControlException(int status, String message) {
      super(message + " (HTTP " + status + ")");
      this.status = status;
    }
  }

  private final String url;
  private final String token;
  private final List<Integer> faults = new ArrayList<>();
  private final List<String> nodes = new ArrayList<>();

  public Belvedere(String url, String token) {
    this.url = url.replaceAll("/+$", "");
    this.token = token;
  }

  /** Attaches to the cluster that is running in a data directory. */
  public static Belvedere attach(Path dataDirectory) {
    try {
      JsonNode endpoint = JSON.readTree(dataDirectory.resolve("cluster.json").toFile());
      return new Belvedere(endpoint.required("url").asText(), endpoint.required("token").asText());
    } catch (IOException error) {
      throw new UncheckedIOException("no cluster is running in " + dataDirectory, error);
    }
  }

  public List<InetSocketAddress> contactPoints() {
    List<InetSocketAddress> points = new ArrayList<>();
    for (JsonNode node : request("GET", "/nodes", null).get("nodes")) {
      points.add(new InetSocketAddress(node.get("address").asText(), node.get("nativePort").asInt()));
    }
    return points;
  }

  public String localDataCenter() {
    return request("GET", "/cluster", null).get("localDataCenter").textValue();
  }

  /** Injects a fault and returns its id. Pass the arguments of {@code belvedere fault} as one line, or separately. */
  public synchronized int fault(String... command) {
    int id = request("POST", "/faults", Map.of("command", command.length == 1 ? command[0] : command)).get("id").asInt();
    faults.add(id);
    return id;
  }

  /** Performs an action such as "kill", "pause" or "restart" on a node such as "node2". */
  public synchronized void node(String name, String action) {
    request("POST", "/nodes/" + encode(name) + "/" + encode(action), null);
    nodes.add(name);
  }

  /** Ends the faults from {@link #fault}, and starts or resumes the nodes that were passed to {@link #node}. */
  public synchronized void heal() {
    if (faults.isEmpty() && nodes.isEmpty()) return;
    request("POST", "/heal", Map.of("faults", faults, "nodes", nodes));
    faults.clear();
    nodes.clear();
  }

  /** Calls any route. The path is the part after /v1, and the body may be null. {@link #heal} does not undo it. */
  public JsonNode request(String method, String path, Object body) {
    try {
      var content = body == null ? BodyPublishers.noBody() : BodyPublishers.ofByteArray(JSON.writeValueAsBytes(body));
      HttpRequest request = HttpRequest.newBuilder(URI.create(url + "/v1" + path))
          .method(method, content)
          .header("Authorization", "Bearer " + token)
          .header("Content-Type", "application/json")
          .timeout(TIMEOUT)
          .build();
      HttpResponse<byte[]> response = HTTP.send(request, HttpResponse.BodyHandlers.ofByteArray());
      JsonNode result = JSON.readTree(response.body());
      if (response.statusCode() != 200) throw new ControlException(response.statusCode(), result.path("error").asText());
      return result;
    } catch (IOException error) {
      throw new UncheckedIOException("the request to the cluster at " + url + " failed", error);
    } catch (InterruptedException error) {
      Thread.currentThread().interrupt();
      throw new IllegalStateException(error);
    }
  }

  private static String encode(String segment) {
    return URLEncoder.encode(segment, StandardCharsets.UTF_8).replace("+", "%20");
  }
}
