"""What an application does with the Python driver's object mapper. The lines that it prints are in mappers.toolchains.test.ts."""
import sys

from cassandra.cluster import EXEC_PROFILE_DEFAULT, Cluster, ExecutionProfile
from cassandra.cqlengine import columns, connection
from cassandra.cqlengine.management import sync_table, sync_type
from cassandra.cqlengine.models import Model
from cassandra.cqlengine.query import BatchQuery, LWTException
from cassandra.cqlengine.usertype import UserType
from cassandra.policies import DCAwareRoundRobinPolicy, TokenAwarePolicy
from cassandra.query import ConsistencyLevel, dict_factory


class Edition(UserType):
    year = columns.Integer()
    publisher = columns.Text()


class Book(Model):
    __keyspace__ = "library"
    __table_name__ = "books"
    author = columns.Text(partition_key=True)
    title = columns.Text(primary_key=True)
    edition = columns.UserDefinedType(Edition)
    tags = columns.Set(columns.Text)


class BookByTitle(Model):
    """Maps a view."""
    __keyspace__ = "library"
    __table_name__ = "books_by_title"
    title = columns.Text(partition_key=True)
    author = columns.Text(primary_key=True)


class Loan(Model):
    """The mapper makes its table."""
    __keyspace__ = "library"
    reader = columns.Text(partition_key=True)
    title = columns.Text(primary_key=True, clustering_order="DESC")
    author = columns.Text(index=True)
    days = columns.Integer(default=14)


class LongerLoan(Loan):
    """The same table, for which a column is missing."""
    __table_name__ = "loan"
    renewed = columns.Boolean()


def ask(what):
    print("> " + what, flush=True)
    sys.stdin.readline()


def authors(books):
    return ", ".join("%s (%d, %s)" % (book.title, book.edition.year, book.edition.publisher) for book in books)


profile = ExecutionProfile(
    load_balancing_policy=TokenAwarePolicy(DCAwareRoundRobinPolicy("datacenter1")), consistency_level=ConsistencyLevel.QUORUM, row_factory=dict_factory, request_timeout=20)
session = Cluster([sys.argv[1]], execution_profiles={EXEC_PROFILE_DEFAULT: profile}).connect()
connection.register_connection("cluster", session=session, default=True)
sync_type("library", Edition)
sync_table(Book)

with BatchQuery() as batch:
    Book.batch(batch).create(author="Le Guin", title="The Dispossessed", edition=Edition(year=1974, publisher="Harper & Row"), tags={"novel"})
    Book.batch(batch).create(author="Le Guin", title="Lavinia", edition=Edition(year=2008, publisher="Harcourt"), tags={"novel"})
print("by author:", authors(Book.objects(author="Le Guin")))
print("by title:", BookByTitle.objects(title="Lavinia").get().author)
book = Book.objects(author="Le Guin", title="Lavinia").get()
book.tags.add("myth")
book.save()
print("tags:", ", ".join(sorted(Book.objects(author="Le Guin", title="Lavinia").get().tags)))
try:
    Book.if_not_exists().create(author="Le Guin", title="Lavinia")
    print("inserted once more")
except LWTException as refused:
    print("not inserted again: it is of", refused.existing["edition"].year)
ask("kill the node")
Book.create(author="Calvino", title="Cosmicomics", edition=Edition(year=1965, publisher="Einaudi"))
print("without a node:", authors(Book.objects(author="Calvino")))
ask("start it again")
Book.objects(author="Le Guin", title="Lavinia").delete()
print("left:", authors(Book.objects(author="Le Guin")))

sync_table(Loan)
sync_table(LongerLoan)
sync_table(LongerLoan)
LongerLoan.create(reader="Ann", title="Lavinia", author="Le Guin", renewed=True)
loan = LongerLoan.objects(author="Le Guin").get()
print("lent:", loan.title, "for", loan.days, "days, renewed:", loan.renewed)
