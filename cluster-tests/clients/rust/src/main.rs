// What an application does with the Rust driver. The lines that it prints, and what it asks of the test, are in ../../drivers.toolchains.test.ts.
use scylla::client::execution_profile::ExecutionProfile;
use scylla::client::{session::Session, session_builder::SessionBuilder};
use scylla::policies::speculative_execution::SimpleSpeculativeExecutionPolicy;
use scylla::response::{PagingState, query_result::QueryResult};
use scylla::serialize::row::SerializeRow;
use scylla::statement::batch::{Batch, BatchType};
use scylla::statement::{Consistency, prepared::PreparedStatement};
use scylla::value::{Counter, CqlDate, CqlDecimal, CqlDuration, CqlTime, CqlTimestamp, CqlTimeuuid, CqlValue, CqlVarint, Row};
use std::cell::Cell;
use std::collections::HashSet;
use std::error::Error;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

type Done<T = ()> = Result<T, Box<dyn Error>>;

/// Has the test do something, and returns when it is done.
async fn ask(what: &'static str) -> Done {
    println!("> {what}");
    tokio::task::spawn_blocking(|| std::io::stdin().read_line(&mut String::new())).await??;
    Ok(())
}

async fn until(what: &str, holds: impl Fn() -> bool) -> Done {
    let start = Instant::now();
    while !holds() {
        if start.elapsed() > Duration::from_secs(30) {
            return Err(format!("never: {what}").into());
        }
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

fn configuration(address: &str) -> SessionBuilder {
    let profile = ExecutionProfile::builder()
        .consistency(Consistency::Quorum)
        .speculative_execution_policy(Some(Arc::new(SimpleSpeculativeExecutionPolicy { max_retry_count: 2, retry_interval: Duration::from_millis(200) })))
        .build();
    SessionBuilder::new()
        .known_node(address)
        .use_keyspace("shop", false)
        .default_execution_profile_handle(profile.into_handle())
        // The driver reads what events announced at the next beat of this.
        .cluster_metadata_refresh_interval(Duration::from_secs(1))
}

async fn run(session: &Session, statement: &str, values: impl SerializeRow) -> Done<QueryResult> {
    Ok(session.execute_unpaged(&session.prepare(statement).await?, values).await?)
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Done {
    let address = std::env::args().nth(1).ok_or("an address is needed")?;
    let session = configuration(&address).build().await?;
    metadata(&session)?;
    values(&session).await?;
    vector(&session).await?;
    schema_change(&session).await?;
    pages(&session).await?;
    batches(&session).await?;
    conditions(&session).await?;
    compression(&address).await?;
    ask("make a table").await?;
    until("the table is announced", || session.get_cluster_state().get_keyspace("shop").is_some_and(|shop| shop.tables.contains_key("announced"))).await?;
    println!("announced: a table");
    node_lost(&session, address.parse()?).await
}

fn metadata(session: &Session) -> Done {
    let state = session.get_cluster_state();
    println!("nodes up: {}", state.get_nodes_info().iter().filter(|node| node.is_connected()).count());
    let shop = state.get_keyspace("shop").ok_or("no keyspace")?;
    let mut columns: Vec<_> = shop.tables["people"].columns.keys().cloned().collect();
    columns.sort();
    println!("people: {}", columns.join(", "));
    println!("people_by_town: a view of {}", shop.views["people_by_town"].base_table_name);
    let fields: Vec<_> = shop.user_defined_types["address"].field_types.iter().map(|(name, _)| name.as_ref()).collect();
    println!("address: {}", fields.join(", "));
    Ok(())
}

async fn values(session: &Session) -> Done {
    use CqlValue::*;
    let text = |value: &str| Text(value.to_string());
    let set = |values: &[i32]| Set(values.iter().map(|value| Int(*value)).collect());
    let mut power = vec![0; 13];
    power[0] = 0xf0;
    let address = vec![("street".to_string(), Some(text("Main"))), ("zips".to_string(), Some(List(vec![Int(1), Int(2)])))];
    let written = [
        Ascii("ascii".to_string()), BigInt(i64::MIN), Blob(vec![0, 255]), Boolean(true), Date(CqlDate((1 << 31) - 329_893)),
        Decimal(CqlDecimal::from_signed_be_bytes_and_exponent(vec![0xff], 9)), Double(1e300),
        Duration(CqlDuration { months: 14, days: 3, nanoseconds: 14_706_007_008_009 }), Float(1.5), Inet("2001:db8::1".parse()?), Int(-1), SmallInt(-32768),
        text("tëxt\n"), Time(CqlTime(47_655_123_456_789)), Timestamp(CqlTimestamp(1_709_206_496_789)),
        Timeuuid("b54adc00-67f9-11d9-9669-0800200c9a66".parse::<CqlTimeuuid>()?), TinyInt(-128), Uuid("00000000-0000-4000-8000-000000000005".parse()?),
        Varint(CqlVarint::from_signed_bytes_be(power)), List(vec![text("b"), text("a"), text("b")]), set(&[1, 2, 3]),
        Map(vec![(text("a"), Double(1.5)), (text("z"), Double(0.25))]), List(vec![set(&[1, 2]), set(&[3])]),
        UserDefinedType { keyspace: "shop".to_string(), name: "address".to_string(), fields: address }, Tuple(vec![Some(Int(7)), Some(text("seven"))]),
    ];
    let columns = "a, bi, bl, bo, da, de, d, du, f, ine, i, si, te, ti, ts, tu, ty, u, vi, l, s, m, n, ad, t";
    let insert = format!("INSERT INTO kinds (id, {columns}) VALUES (?{})", ", ?".repeat(written.len()));
    let all = |id: i32, value: fn(&CqlValue) -> Option<CqlValue>| [Some(Int(id))].into_iter().chain(written.iter().map(value)).collect::<Vec<_>>();
    run(session, &insert, all(2, |value| Some(value.clone()))).await?;
    run(session, &insert, all(3, |_| None)).await?;
    for id in 1..=3 {
        let row: Row = run(session, &format!("SELECT {columns} FROM kinds WHERE id = ?"), (id,)).await?.into_rows_result()?.single_row()?;
        let (mut alike, mut nulls) = (0, 0);
        for (found, value) in row.columns.iter().zip(&written) {
            match found {
                None => nulls += 1,
                Some(found) if found == value => alike += 1,
                Some(found) => println!("found {found:?} and not {value:?}"),
            }
        }
        println!("values of row {id}: {alike} alike, {nulls} null");
    }
    Ok(())
}

async fn vector(session: &Session) -> Done {
    run(session, "INSERT INTO vectors (id, v) VALUES (1, ?)", (vec![1f32, 2.5, -3.0],)).await?;
    let (vector,): (Vec<f32>,) = run(session, "SELECT v FROM vectors", ()).await?.into_rows_result()?.single_row()?;
    println!("vector: {:.1} {:.1} {:.1}", vector[0], vector[1], vector[2]);
    Ok(())
}

/// One prepared SELECT * before and after columns came and went, which move the others.
async fn schema_change(session: &Session) -> Done {
    let select = session.prepare("SELECT * FROM altered WHERE id = ?").await?;
    run(session, "INSERT INTO altered (id, m, z) VALUES (?, ?, ?)", (1, 5, "last")).await?;
    println!("at first: {}", row(session, &select).await?);
    session.query_unpaged("ALTER TABLE altered ADD a text", ()).await?;
    run(session, "UPDATE altered SET a = ? WHERE id = ?", ("first", 1)).await?;
    println!("with a column more: {}", row(session, &select).await?);
    session.query_unpaged("ALTER TABLE altered DROP m", ()).await?;
    println!("with a column less: {}", row(session, &select).await?);
    Ok(())
}

async fn row(session: &Session, select: &PreparedStatement) -> Done<String> {
    let rows = session.execute_unpaged(select, (1,)).await?.into_rows_result()?;
    let row: Row = rows.single_row()?;
    let mut texts: Vec<_> = rows.column_specs().iter().zip(&row.columns).map(|(column, value)| match value {
        Some(CqlValue::Text(text)) => format!("{}={text}", column.name()),
        Some(CqlValue::Int(number)) => format!("{}={number}", column.name()),
        other => format!("{}={other:?}", column.name()),
    }).collect();
    texts.sort();
    Ok(texts.join(" "))
}

async fn pages(session: &Session) -> Done {
    let insert = session.prepare("INSERT INTO paged (id, c) VALUES (?, ?)").await?;
    for c in 0..1000 {
        session.execute_unpaged(&insert, (c % 7, c)).await?;
    }
    let mut select = session.prepare("SELECT c FROM paged").await?;
    select.set_page_size(70);
    let (mut seen, mut count, mut largest, mut state) = (HashSet::new(), 0, 0, PagingState::start());
    loop {
        let (page, next) = session.execute_single_page(&select, (), state).await?;
        let rows = page.into_rows_result()?;
        largest = largest.max(rows.rows_num());
        for row in rows.rows::<(i32,)>()? {
            seen.insert(row?.0);
            count += 1;
        }
        match next.into_paging_control_flow() {
            std::ops::ControlFlow::Break(()) => break,
            std::ops::ControlFlow::Continue(further) => state = further,
        }
    }
    println!("rows: {count}, {} of them different, in pages of {largest}", seen.len());
    Ok(())
}

async fn number(session: &Session, select: &str) -> Done<i64> {
    Ok(run(session, select, ()).await?.into_rows_result()?.single_row::<(i64,)>()?.0)
}

async fn batches(session: &Session) -> Done {
    let mut logged = Batch::new(BatchType::Logged);
    for _ in 0..5 {
        logged.append_statement("INSERT INTO batched (id, v) VALUES (?, ?)");
    }
    logged.append_statement("DELETE FROM batched WHERE id = 0");
    let v = "in a batch";
    session.batch(&session.prepare_batch(&logged).await?, ((0, v), (1, v), (2, v), (3, v), (4, v), ())).await?;
    let mut counters = Batch::new(BatchType::Counter);
    counters.append_statement("UPDATE counted SET n = n + ? WHERE id = 1");
    counters.append_statement("UPDATE counted SET n = n - ? WHERE id = 1");
    session.batch(&counters, ((Counter(3),), (Counter(1),))).await?;
    let (Counter(count),) = run(session, "SELECT n FROM counted", ()).await?.into_rows_result()?.single_row()?;
    println!("batches: {} rows, counter at {count}", number(session, "SELECT COUNT(*) FROM batched").await?);
    Ok(())
}

async fn conditions(session: &Session) -> Done {
    let insert = "INSERT INTO conditional (id, v) VALUES (1, ?) IF NOT EXISTS";
    let update = "UPDATE conditional SET v = ? WHERE id = 1 IF v = ?";
    for (statement, values) in [(insert, vec!["one"]), (insert, vec!["two"]), (update, vec!["three", "one"]), (update, vec!["four", "one"])] {
        let row: Row = run(session, statement, values).await?.into_rows_result()?.single_row()?;
        match (&row.columns[0], row.columns.last()) {
            (Some(CqlValue::Boolean(true)), _) => println!("applied"),
            (_, Some(Some(CqlValue::Text(v)))) => println!("not applied to {v}"),
            other => println!("neither applied nor not: {other:?}"),
        }
    }
    Ok(())
}

async fn compression(address: &str) -> Done {
    use scylla::client::Compression::{Lz4, Snappy};
    let long = "long ".repeat(2000);
    for (name, algorithm) in [("lz4", Lz4), ("snappy", Snappy)] {
        let session = configuration(address).compression(Some(algorithm)).build().await?;
        run(&session, "INSERT INTO batched (id, v) VALUES (9, ?)", (&long,)).await?;
        let (back,): (String,) = run(&session, "SELECT v FROM batched WHERE id = 9", ()).await?.into_rows_result()?.single_row()?;
        println!("{name}: {}", back == long);
    }
    Ok(())
}

async fn node_lost(session: &Session, lost: IpAddr) -> Done {
    let mut insert = session.prepare("INSERT INTO survived (id) VALUES (?)").await?;
    let mut select = session.prepare("SELECT id FROM survived WHERE id = ?").await?;
    insert.set_is_idempotent(true);
    select.set_is_idempotent(true);
    let (written, by_lost, over) = (Cell::new(0), Cell::new(0), Cell::new(false));
    let worker = async |first: i32| -> Done {
        let mut id = first;
        while !over.get() {
            session.execute_unpaged(&insert, (id,)).await?;
            let answer = session.execute_unpaged(&select, (id,)).await?;
            if answer.request_coordinator().node().address.ip() == lost {
                by_lost.set(by_lost.get() + 1);
            }
            answer.into_rows_result()?.single_row::<(i32,)>().map_err(|error| format!("row {id} is missing: {error}"))?;
            written.set(written.get() + 1);
            id += 4;
        }
        Ok(())
    };
    let more = async |counter: &Cell<i64>| {
        let before = counter.get();
        until("requests go on", || counter.get() > before + 100).await
    };
    let is_up = || session.get_cluster_state().get_nodes_info().iter().any(|node| node.address.ip() == lost && node.is_connected());
    let watch = async {
        more(&by_lost).await?;
        ask("kill the node").await?;
        until("the node is known to be down", || !is_up()).await?;
        more(&written).await?;
        ask("start it again").await?;
        until("the node is known to be up", is_up).await?;
        more(&by_lost).await?;
        over.set(true);
        Ok(())
    };
    tokio::try_join!(worker(0), worker(1), worker(2), worker(3), watch)?;
    println!("a node was lost and came back; rows missing: {}", written.get() - number(session, "SELECT COUNT(*) FROM survived").await?);
    Ok(())
}
