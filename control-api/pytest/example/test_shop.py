"""Run in this directory: pip install .. cassandra-driver && pytest"""

from collections.abc import Iterator
from uuid import uuid4

import pytest
from cassandra import ConsistencyLevel, WriteTimeout
from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile, Session
from cassandra.policies import DCAwareRoundRobinPolicy
from pytest_belvedere import Belvedere


@pytest.fixture
def session(belvedere: Belvedere) -> Iterator[Session]:
    profile = ExecutionProfile(
        load_balancing_policy=DCAwareRoundRobinPolicy(belvedere.local_data_center),
        consistency_level=ConsistencyLevel.QUORUM,
        request_timeout=60,
    )
    with Cluster(
        belvedere.contact_points,
        execution_profiles={EXEC_PROFILE_DEFAULT: profile},
        connect_timeout=60,
        control_connection_timeout=60,
    ) as cluster:
        session = cluster.connect(wait_for_all_pools=True)
        session.execute(
            "CREATE KEYSPACE IF NOT EXISTS shop WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 3}"
        )
        session.execute("CREATE TABLE IF NOT EXISTS shop.carts (id uuid PRIMARY KEY, items list<text>)")
        yield session


def test_a_quorum_write_survives_the_loss_of_a_node(belvedere: Belvedere, session: Session) -> None:
    cart = uuid4()
    session.execute("INSERT INTO shop.carts (id, items) VALUES (%s, ['tea'])", [cart])

    belvedere.node("node3", "kill")  # The fixture starts it again after the test.

    assert session.execute("SELECT items FROM shop.carts WHERE id = %s", [cart]).one().items == ["tea"]


def test_retrying_a_list_append_duplicates_the_item(belvedere: Belvedere, session: Session) -> None:
    cart = uuid4()
    append = "UPDATE shop.carts SET items = items + ['tea'] WHERE id = %s"
    belvedere.fault("reply --table shop.carts --applied")

    for _attempt in range(2):
        with pytest.raises(WriteTimeout):
            session.execute(append, [cart])

    assert session.execute("SELECT items FROM shop.carts WHERE id = %s", [cart]).one().items == ["tea", "tea"]
