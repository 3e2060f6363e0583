// What an application does with the Java driver. The lines that it prints, and what it asks of the test, are in ../../drivers.toolchains.test.ts.
import com.datastax.oss.driver.api.core.*;
import com.datastax.oss.driver.api.core.config.*;
import com.datastax.oss.driver.api.core.cql.*;
import com.datastax.oss.driver.api.core.data.*;
import com.datastax.oss.driver.api.core.metadata.*;
import com.datastax.oss.driver.api.core.metadata.schema.*;
import com.datastax.oss.driver.api.core.type.*;
import com.datastax.oss.driver.internal.core.specex.ConstantSpeculativeExecutionPolicy;
import java.math.*;
import java.net.*;
import java.nio.ByteBuffer;
import java.time.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.*;
import java.util.function.BooleanSupplier;
import java.util.stream.*;

public class Driver {
  static final Scanner ANSWERS = new Scanner(System.in);
  static final Set<String> ANNOUNCED = ConcurrentHashMap.newKeySet();
  static InetSocketAddress contact;
  static CqlSession session;

  /** Has the test do something, and returns when it is done. */
  static void ask(String what) {
    System.out.println("> " + what);
    ANSWERS.nextLine();
  }

  static void until(String what, BooleanSupplier holds) throws InterruptedException {
    for (long deadline = System.nanoTime() + 30_000_000_000L; !holds.getAsBoolean(); Thread.sleep(20)) {
      if (System.nanoTime() > deadline) throw new IllegalStateException("never: " + what);
    }
  }

  static ProgrammaticDriverConfigLoaderBuilder configuration() {
    ProgrammaticDriverConfigLoaderBuilder builder = DriverConfigLoader.programmaticBuilder();
    // The driver goes on without a schema when reading it takes long, as on a busy machine.
    for (DriverOption timeout : List.of(DefaultDriverOption.REQUEST_TIMEOUT, DefaultDriverOption.CONNECTION_CONNECT_TIMEOUT, DefaultDriverOption.CONNECTION_INIT_QUERY_TIMEOUT,
        DefaultDriverOption.CONTROL_CONNECTION_TIMEOUT, DefaultDriverOption.METADATA_SCHEMA_REQUEST_TIMEOUT)) {
      builder.withDuration(timeout, Duration.ofSeconds(20));
    }
    return builder
        .withString(DefaultDriverOption.REQUEST_CONSISTENCY, "QUORUM")
        .withDuration(DefaultDriverOption.RECONNECTION_BASE_DELAY, Duration.ofMillis(200))
        .withDuration(DefaultDriverOption.RECONNECTION_MAX_DELAY, Duration.ofSeconds(1))
        .withClass(DefaultDriverOption.SPECULATIVE_EXECUTION_POLICY_CLASS, ConstantSpeculativeExecutionPolicy.class)
        .withInt(DefaultDriverOption.SPECULATIVE_EXECUTION_MAX, 3)
        .withDuration(DefaultDriverOption.SPECULATIVE_EXECUTION_DELAY, Duration.ofMillis(200));
  }

  static CqlSession connect(DriverConfigLoader loader) {
    return CqlSession.builder().addContactPoint(contact).withLocalDatacenter("datacenter1").withKeyspace("shop").withConfigLoader(loader)
        .withSchemaChangeListener(new SchemaChangeListenerBase() {
          @Override public void onTableCreated(TableMetadata table) { ANNOUNCED.add(table.getName().toString()); }
        }).build();
  }

  public static void main(String[] words) {
    try {
      run(words);
      System.exit(0);
    } catch (Throwable error) {
      // Other threads would keep the program alive.
      error.printStackTrace();
      System.exit(1);
    }
  }

  static void run(String[] words) throws Exception {
    contact = new InetSocketAddress(words[0], 9042);
    session = connect(configuration().build());
    metadata();
    values();
    vector();
    schemaChange();
    pages();
    subscription();
    batches();
    conditions();
    compression();
    ask("make a table");
    until("the table is announced", () -> ANNOUNCED.contains("announced"));
    System.out.println("announced: a table");
    nodeLost();
    session.close();
  }

  static String names(Collection<CqlIdentifier> names) {
    return names.stream().map(Object::toString).collect(Collectors.joining(", "));
  }

  static void metadata() {
    System.out.println("nodes up: " + session.getMetadata().getNodes().values().stream().filter(node -> node.getState() == NodeState.UP).count());
    KeyspaceMetadata shop = session.getMetadata().getKeyspace("shop").orElseThrow();
    TableMetadata people = shop.getTable("people").orElseThrow();
    System.out.println("people: " + names(people.getColumns().keySet()));
    System.out.println("people_by_town: a view of " + shop.getView("people_by_town").orElseThrow().getBaseTable());
    for (String view : new String[] {"computed", "grouped", "joined", "nested", "whole"}) {
      System.out.println("view " + view + ": " + names(shop.getView(view).orElseThrow().getColumns().keySet()));
    }
    System.out.println("address: " + names(shop.getUserDefinedType("address").orElseThrow().getFieldNames()));
    System.out.println("people_by_name: an index of " + people.getIndex("people_by_name").orElseThrow().getTarget());
  }

  static void values() throws UnknownHostException {
    UserDefinedType address = session.getMetadata().getKeyspace("shop").orElseThrow().getUserDefinedType("address").orElseThrow();
    List<Object> written = List.of(
        "ascii", Long.MIN_VALUE, ByteBuffer.wrap(new byte[] {0, (byte) 255}), true, LocalDate.of(1066, 10, 14), new BigDecimal("-0.000000001"), 1e300,
        CqlDuration.newInstance(14, 3, 14706007008009L), 1.5f, InetAddress.getByName("2001:db8::1"), -1, (short) -32768, "tëxt\n",
        LocalTime.parse("13:14:15.123456789"), Instant.ofEpochMilli(1709206496789L), UUID.fromString("b54adc00-67f9-11d9-9669-0800200c9a66"), (byte) -128,
        UUID.fromString("00000000-0000-4000-8000-000000000005"), BigInteger.TWO.pow(100).negate(), List.of("b", "a", "b"), Set.of(1, 2, 3),
        Map.of("a", 1.5, "z", 0.25), List.of(Set.of(1, 2), Set.of(3)), address.newValue("Main", List.of(1, 2)),
        DataTypes.tupleOf(DataTypes.INT, DataTypes.TEXT).newValue(7, "seven"));
    String columns = "a, bi, bl, bo, da, de, d, du, f, ine, i, si, te, ti, ts, tu, ty, u, vi, l, s, m, n, ad, t";
    PreparedStatement insert = session.prepare("INSERT INTO kinds (id, " + columns + ") VALUES (?" + ", ?".repeat(written.size()) + ")");
    PreparedStatement select = session.prepare("SELECT " + columns + " FROM kinds WHERE id = ?");
    session.execute(insert.bind(Stream.concat(Stream.of(2), written.stream()).toArray()));
    session.execute(insert.bind(Stream.concat(Stream.of(3), written.stream().map(value -> null)).toArray()));
    for (int id = 1; id <= 3; id++) {
      Row row = session.execute(select.bind(id)).one();
      int alike = 0, nulls = 0;
      for (int at = 0; at < written.size(); at++) {
        Object found = row.getObject(at);
        // The driver has empty collections for null.
        if (row.isNull(at)) nulls++;
        else if (found.equals(written.get(at))) alike++;
        else System.out.println("column " + at + " has " + found + " and not " + written.get(at));
      }
      System.out.println("values of row " + id + ": " + alike + " alike, " + nulls + " null");
    }
  }

  static void vector() {
    session.execute(session.prepare("INSERT INTO vectors (id, v) VALUES (1, ?)").bind(CqlVector.newInstance(1f, 2.5f, -3f)));
    System.out.println("vector: " + session.execute("SELECT v FROM vectors").one().getVector(0, Float.class).stream().map(Object::toString).collect(Collectors.joining(" ")));
  }

  /** One prepared SELECT * before and after columns came and went, which move the others. */
  static void schemaChange() {
    PreparedStatement select = session.prepare("SELECT * FROM altered WHERE id = ?");
    session.execute("INSERT INTO altered (id, m, z) VALUES (1, 5, 'last')");
    System.out.println("at first: " + text(session.execute(select.bind(1)).one()));
    session.execute("ALTER TABLE altered ADD a text");
    session.execute("UPDATE altered SET a = 'first' WHERE id = 1");
    System.out.println("with a column more: " + text(session.execute(select.bind(1)).one()));
    session.execute("ALTER TABLE altered DROP m");
    System.out.println("with a column less: " + text(session.execute(select.bind(1)).one()));
  }

  static String text(Row row) {
    return StreamSupport.stream(row.getColumnDefinitions().spliterator(), false)
        .map(column -> column.getName() + "=" + row.getObject(column.getName())).sorted().collect(Collectors.joining(" "));
  }

  static void pages() {
    PreparedStatement insert = session.prepare("INSERT INTO paged (id, c) VALUES (?, ?)");
    IntStream.range(0, 1000).mapToObj(c -> session.executeAsync(insert.bind(c % 7, c))).toList().forEach(answer -> answer.toCompletableFuture().join());
    Set<Integer> seen = new HashSet<>();
    int largest = 0, rows = 0;
    ByteBuffer state = null;
    do {
      ResultSet page = session.execute(SimpleStatement.newInstance("SELECT c FROM paged").setPageSize(70).setPagingState(state));
      state = page.getExecutionInfo().getPagingState();
      largest = Math.max(largest, page.getAvailableWithoutFetching());
      for (int left = page.getAvailableWithoutFetching(); left > 0; left--, rows++) seen.add(page.one().getInt(0));
    } while (state != null);
    System.out.println("rows: " + rows + ", " + seen.size() + " of them different, in pages of " + largest);
  }

  /** Prints each new result, and makes the next change after a page without changes. */
  static void subscription() {
    Iterator<String> writes = List.of(
        "UPDATE scores SET points = 1 WHERE game = 'chess' AND player = 'b'",
        "UPDATE scores SET points = 2 WHERE game = 'chess' AND player = 'a'",
        "UPDATE scores SET points = 3 WHERE game = 'chess' AND player = 'b'",
        "DELETE FROM scores WHERE game = 'chess' AND player = 'a'").iterator();
    PreparedStatement scores = session.prepare("SUBSCRIBE TO (SELECT player, points FROM scores WHERE game = ?)");
    List<String> copy = new ArrayList<>(), shown = null;
    boolean awaitsChange = true;
    for (Row row : session.execute(scores.bind("chess"))) {
      if (row.getString("op").equals("reset")) copy.clear();
      if (!row.isNull("op_from")) copy.remove(row.getInt("op_from"));
      if (!row.isNull("op_to")) copy.add(row.getInt("op_to"), row.getString("player") + row.getInt("points"));
      if (!row.getString("op").equals("progress")) continue;
      if (!copy.equals(shown)) {
        shown = List.copyOf(copy);
        awaitsChange = false;
        System.out.println("subscribed: [" + String.join(" ", copy) + "]");
        if (!writes.hasNext()) return;
      } else if (!awaitsChange) {
        session.execute(writes.next());
        awaitsChange = true;
      }
    }
  }

  static void batches() {
    PreparedStatement insert = session.prepare("INSERT INTO batched (id, v) VALUES (?, ?)");
    BatchStatementBuilder logged = BatchStatement.builder(BatchType.LOGGED);
    for (int id = 0; id < 5; id++) logged.addStatement(insert.bind(id, "in a batch"));
    // A later timestamp: what a batch writes and deletes at once is deleted.
    session.execute(logged.addStatement(SimpleStatement.newInstance("DELETE FROM batched WHERE id = 0")).build());
    PreparedStatement add = session.prepare("UPDATE counted SET n = n + ? WHERE id = 1");
    session.execute(BatchStatement.newInstance(BatchType.COUNTER, add.bind(3L), add.bind(-1L)));
    long rows = session.execute("SELECT COUNT(*) FROM batched").one().getLong(0);
    System.out.println("batches: " + rows + " rows, counter at " + session.execute("SELECT n FROM counted").one().getLong(0));
  }

  static void conditions() {
    PreparedStatement insert = session.prepare("INSERT INTO conditional (id, v) VALUES (1, ?) IF NOT EXISTS");
    PreparedStatement update = session.prepare("UPDATE conditional SET v = ? WHERE id = 1 IF v = ?");
    for (BoundStatement statement : List.of(insert.bind("one"), insert.bind("two"), update.bind("three", "one"), update.bind("four", "one"))) {
      ResultSet answer = session.execute(statement);
      System.out.println(answer.wasApplied() ? "applied" : "not applied to " + answer.one().getString("v"));
    }
  }

  static void compression() {
    String text = "long ".repeat(2000);
    for (String[] one : new String[][] {{"V5", "lz4"}, {"V4", "snappy"}}) {
      DriverConfigLoader loader = configuration().withString(DefaultDriverOption.PROTOCOL_VERSION, one[0]).withString(DefaultDriverOption.PROTOCOL_COMPRESSION, one[1]).build();
      try (CqlSession other = connect(loader)) {
        other.execute("INSERT INTO batched (id, v) VALUES (9, ?)", text);
        System.out.println(one[1] + ": " + text.equals(other.execute("SELECT v FROM batched WHERE id = 9").one().getString(0)));
      }
    }
  }

  static void nodeLost() throws Exception {
    PreparedStatement insert = session.prepare(SimpleStatement.newInstance("INSERT INTO survived (id) VALUES (?)").setIdempotent(true));
    PreparedStatement select = session.prepare(SimpleStatement.newInstance("SELECT id FROM survived WHERE id = ?").setIdempotent(true));
    AtomicLong written = new AtomicLong(), byLost = new AtomicLong();
    AtomicBoolean over = new AtomicBoolean();
    Node lost = session.getMetadata().getNodes().values().stream().filter(node -> node.getBroadcastRpcAddress().orElseThrow().equals(contact)).findAny().orElseThrow();
    ExecutorService workers = Executors.newFixedThreadPool(4);
    List<Future<?>> ends = new ArrayList<>();
    for (int worker = 0; worker < 4; worker++) {
      int first = worker;
      ends.add(workers.submit(() -> {
        for (int id = first; !over.get(); id += 4) {
          session.execute(insert.bind(id));
          ResultSet answer = session.execute(select.bind(id));
          if (answer.one() == null) throw new IllegalStateException("row " + id + " is missing");
          if (answer.getExecutionInfo().getCoordinator().equals(lost)) byLost.incrementAndGet();
          written.incrementAndGet();
        }
        return null;
      }));
    }
    workers.shutdown();
    more(byLost);
    ask("kill the node");
    until("the node is known to be down", () -> lost.getState() == NodeState.DOWN);
    more(written);
    ask("start it again");
    until("the node is known to be up", () -> lost.getState() == NodeState.UP);
    more(byLost);
    over.set(true);
    for (Future<?> end : ends) end.get();
    System.out.println("a node was lost and came back; rows missing: " + (written.get() - session.execute("SELECT COUNT(*) FROM survived").one().getLong(0)));
  }

  static void more(AtomicLong counter) throws InterruptedException {
    long before = counter.get();
    until("requests go on", () -> counter.get() > before + 100);
  }
}
