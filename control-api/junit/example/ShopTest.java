// Run in this directory: mvn -f .. install && mvn test
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;

import belvedere.junit.Belvedere;
import belvedere.junit.BelvedereExtension;
import com.datastax.oss.driver.api.core.CqlSession;
import com.datastax.oss.driver.api.core.config.DefaultDriverOption;
import com.datastax.oss.driver.api.core.config.DriverConfigLoader;
import com.datastax.oss.driver.api.core.cql.ResultSet;
import com.datastax.oss.driver.api.core.cql.SimpleStatement;
import com.datastax.oss.driver.api.core.servererrors.WriteTimeoutException;
import com.datastax.oss.driver.api.core.servererrors.WriteType;
import java.time.Duration;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.ExtendWith;

@ExtendWith(BelvedereExtension.class)
class ShopTest {
  private static final String RESERVE = "INSERT INTO shop.seats (id, buyer) VALUES (?, 'buyer-1') IF NOT EXISTS";

  private final UUID seat = UUID.randomUUID();
  private CqlSession session;

  @BeforeEach
  void connect(Belvedere belvedere) {
    session = CqlSession.builder()
        .addContactPoints(belvedere.contactPoints())
        .withLocalDatacenter(belvedere.localDataCenter())
        .withConfigLoader(DriverConfigLoader.programmaticBuilder()
            .withString(DefaultDriverOption.REQUEST_CONSISTENCY, "QUORUM")
            .withDuration(DefaultDriverOption.REQUEST_TIMEOUT, Duration.ofMinutes(1))
            .build())
        .build();
    session.execute(
        "CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}");
    session.execute("CREATE TABLE IF NOT EXISTS shop.seats (id uuid PRIMARY KEY, buyer text)");
  }

  @AfterEach
  void disconnect() {
    if (session != null) session.close();
  }

  @Test
  void reservationSurvivesTheLossOfANode(Belvedere belvedere) {
    session.execute(RESERVE, seat);

    belvedere.node("node3", "kill"); // The extension starts it again after the test.

    var select = SimpleStatement.newInstance("SELECT buyer FROM shop.seats WHERE id = ?", seat).setIdempotent(true);
    assertEquals("buyer-1", session.execute(select).one().getString("buyer"));
  }

  @Test
  void retriedReservationLosesToItsOwnFirstAttempt(Belvedere belvedere) {
    belvedere.fault("reply --table shop.seats --applied");
    var timeout = assertThrows(WriteTimeoutException.class, () -> session.execute(RESERVE, seat));
    assertEquals(WriteType.CAS, timeout.getWriteType());
    belvedere.heal();

    ResultSet retry = session.execute(RESERVE, seat);

    assertFalse(retry.wasApplied());
    assertEquals("buyer-1", retry.one().getString("buyer"));
  }
}
