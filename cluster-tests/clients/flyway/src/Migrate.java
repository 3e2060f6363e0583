import org.flywaydb.core.Flyway;

/** Migrates the keyspace shop. Arguments: ADDRESS:PORT, the folder of migrations, the target version, and URL options. */
public class Migrate {
  public static void main(String[] args) {
    var flyway = Flyway.configure()
        .dataSource("jdbc:cassandra://" + args[0] + "/shop?localdatacenter=datacenter1" + args[3], null, null)
        .defaultSchema("shop")
        .locations("filesystem:" + args[1])
        .sqlMigrationSuffixes(".cql")
        .target(args[2])
        .load();
    int status = 1;
    try {
      System.out.println("migrations: " + flyway.migrate().migrationsExecuted);
      status = 0;
    } catch (RuntimeException error) {
      error.printStackTrace();
    }
    // The driver's threads would keep the program running.
    System.exit(status);
  }
}
