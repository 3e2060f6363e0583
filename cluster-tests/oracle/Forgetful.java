// Starts Cassandra with the tables of its system outside the commit log, by a switch that it has for its own tests. Otherwise every
// table that is dropped flushes some twenty of them, which is most of the work of a generated world.
import org.apache.cassandra.schema.KeyspaceParams;
import org.apache.cassandra.service.CassandraDaemon;
import org.apache.cassandra.service.StorageService;

public class Forgetful {
    public static void main(String[] arguments) throws Exception {
        KeyspaceParams.DEFAULT_LOCAL_DURABLE_WRITES = false;
        CassandraDaemon.main(arguments);
        // Every change of the schema reads all of it, with what was dropped since the last flush.
        while (true) {
            Thread.sleep(30_000);
            StorageService.instance.forceKeyspaceFlush("system_schema");
            StorageService.instance.forceKeyspaceFlush("system");
        }
    }
}
