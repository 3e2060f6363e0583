// What an application does with the Java driver's object mapper. The lines that it prints are in ../../mappers.toolchains.test.ts.
import com.datastax.oss.driver.api.core.*;
import com.datastax.oss.driver.api.core.config.*;
import com.datastax.oss.driver.api.core.cql.*;
import com.datastax.oss.driver.api.mapper.annotations.*;
import com.datastax.oss.driver.api.mapper.entity.naming.GetterStyle;
import java.net.InetSocketAddress;
import java.util.*;
import java.util.stream.*;

public class Mapper {
  @Entity
  @PropertyStrategy(mutable = false, getterStyle = GetterStyle.FLUENT)
  public record Edition(int year, String publisher) {}

  @Entity
  @CqlName("books")
  public static class Book {
    @PartitionKey private String author;
    @ClusteringColumn private String title;
    private Edition edition;
    private Set<String> tags;

    public Book() {}

    Book(String author, String title, Edition edition) {
      this.author = author;
      this.title = title;
      this.edition = edition;
      this.tags = Set.of("novel");
    }

    public String getAuthor() { return author; }
    public void setAuthor(String author) { this.author = author; }
    public String getTitle() { return title; }
    public void setTitle(String title) { this.title = title; }
    public Edition getEdition() { return edition; }
    public void setEdition(Edition edition) { this.edition = edition; }
    public Set<String> getTags() { return tags; }
    public void setTags(Set<String> tags) { this.tags = tags; }
  }

  @Dao
  public interface Books {
    @Select PagingIterable<Book> by(String author);
    @Select Book get(String author, String title);
    @Insert BoundStatement inserting(Book book);
    @Insert void insert(Book book);
    /** Null, or the book that is there. */
    @Insert(ifNotExists = true) Book insertIfNotExists(Book book);
    @Update void update(Book book);
    @Delete void delete(Book book);
    @Query("SELECT * FROM books_by_title WHERE title = :title") Book called(String title);
  }

  @com.datastax.oss.driver.api.mapper.annotations.Mapper
  public interface Library {
    @DaoFactory Books books();
  }

  static void ask(String what) {
    System.out.println("> " + what);
    new Scanner(System.in).nextLine();
  }

  static String editions(Iterable<Book> books) {
    return StreamSupport.stream(books.spliterator(), false)
        .map(book -> book.title + " (" + book.edition.year() + ", " + book.edition.publisher() + ")").collect(Collectors.joining(", "));
  }

  public static void main(String[] words) {
    DriverConfigLoader loader = Driver.configuration().withBoolean(DefaultDriverOption.REQUEST_DEFAULT_IDEMPOTENCE, true).build();
    try (CqlSession session = CqlSession.builder().addContactPoint(new InetSocketAddress(words[0], 9042)).withLocalDatacenter("datacenter1")
        .withKeyspace("library").withConfigLoader(loader).build()) {
      run(session, new Mapper_LibraryBuilder(session).build().books());
    }
  }

  static void run(CqlSession session, Books books) {
    session.execute(BatchStatement.newInstance(BatchType.LOGGED,
        books.inserting(new Book("Le Guin", "The Dispossessed", new Edition(1974, "Harper & Row"))),
        books.inserting(new Book("Le Guin", "Lavinia", new Edition(2008, "Harcourt")))));
    System.out.println("by author: " + editions(books.by("Le Guin")));
    System.out.println("by title: " + books.called("Lavinia").author);
    Book book = books.get("Le Guin", "Lavinia");
    book.tags.add("myth");
    books.update(book);
    System.out.println("tags: " + String.join(", ", new TreeSet<>(books.get("Le Guin", "Lavinia").tags)));
    Book there = books.insertIfNotExists(new Book("Le Guin", "Lavinia", null));
    System.out.println(there == null ? "inserted once more" : "not inserted again: it is of " + there.edition.year());
    ask("kill the node");
    books.insert(new Book("Calvino", "Cosmicomics", new Edition(1965, "Einaudi")));
    System.out.println("without a node: " + editions(books.by("Calvino")));
    ask("start it again");
    books.delete(book);
    System.out.println("left: " + editions(books.by("Le Guin")));
  }
}
