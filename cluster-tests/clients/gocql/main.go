// What an application does with gocql. The lines that it prints, and what it asks of the test, are in ../drivers.toolchains.test.ts.
// The same program is built with each major version: versionN.go has what differs, and the import's path is exchanged.
package main

import (
	"fmt"
	"maps"
	"math"
	"math/big"
	"net"
	"os"
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	gocql "github.com/gocql/gocql"
	"gopkg.in/inf.v0"
)

type address struct {
	Street string `cql:"street"`
	Zips   []int  `cql:"zips"`
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		panic(err)
	}
}

// ask has the test do something, and returns when it is done.
func ask(what string) {
	fmt.Println("> " + what)
	var answer string
	_, err := fmt.Scanln(&answer)
	check(err)
}

func until(what string, holds func() bool) {
	for deadline := time.Now().Add(30 * time.Second); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			check(fmt.Errorf("never: %s", what))
		}
	}
}

// watched is a policy that remembers which nodes the driver takes for up, as events and lost connections tell it.
type watched struct {
	gocql.HostSelectionPolicy
	up sync.Map
}

func (w *watched) AddHost(host *gocql.HostInfo) {
	w.up.Store(host.ConnectAddress().String(), host.IsUp())
	w.HostSelectionPolicy.AddHost(host)
}

func (w *watched) HostUp(host *gocql.HostInfo) {
	w.up.Store(host.ConnectAddress().String(), true)
	w.HostSelectionPolicy.HostUp(host)
}

func (w *watched) HostDown(host *gocql.HostInfo) {
	w.up.Store(host.ConnectAddress().String(), false)
	w.HostSelectionPolicy.HostDown(host)
}

func (w *watched) isUp(address string) bool {
	up, known := w.up.Load(address)
	return known && up.(bool)
}

func configuration() *gocql.ClusterConfig {
	cluster := gocql.NewCluster(os.Args[1])
	cluster.Keyspace = "shop"
	cluster.Consistency = gocql.Quorum
	cluster.Timeout = 20 * time.Second
	cluster.ReconnectInterval = time.Second
	cluster.RetryPolicy = &gocql.SimpleRetryPolicy{NumRetries: 3}
	cluster.PoolConfig.HostSelectionPolicy = gocql.TokenAwareHostPolicy(gocql.RoundRobinHostPolicy())
	return cluster
}

func main() {
	cluster := configuration()
	nodes := &watched{HostSelectionPolicy: cluster.PoolConfig.HostSelectionPolicy}
	cluster.PoolConfig.HostSelectionPolicy = nodes
	session, err := cluster.CreateSession()
	check(err)
	defer session.Close()
	metadata(session, nodes)
	values(session)
	vectors(session)
	schemaChange(session)
	pages(session)
	subscription(session)
	batches(session)
	conditions(session)
	compression()
	announced(session)
	nodeLost(session, nodes)
}

func metadata(session *gocql.Session, nodes *watched) {
	up := 0
	nodes.up.Range(func(_, isUp any) bool {
		if isUp.(bool) {
			up++
		}
		return true
	})
	fmt.Println("nodes up:", up)
	shop, err := session.KeyspaceMetadata("shop")
	check(err)
	fmt.Println("people:", strings.Join(shop.Tables["people"].OrderedColumns, ", "))
	view := shop.MaterializedViews["people_by_town"]
	fmt.Println("people_by_town: a view of", view.BaseTable.Name)
	fmt.Println("address:", strings.Join(shop.UserTypes["address"].FieldNames, ", "))
}

func values(session *gocql.Session) {
	varint, _ := new(big.Int).SetString("-1267650600228229401496703205376", 10)
	timeuuid, _ := gocql.ParseUUID("b54adc00-67f9-11d9-9669-0800200c9a66")
	uuid, _ := gocql.ParseUUID("00000000-0000-4000-8000-000000000005")
	written := []any{
		"ascii", int64(math.MinInt64), []byte{0, 255}, true, time.Date(1066, 10, 14, 0, 0, 0, 0, time.UTC), inf.NewDec(-1, 9), 1e300,
		gocql.Duration{Months: 14, Days: 3, Nanoseconds: 14706007008009}, float32(1.5), net.ParseIP("2001:db8::1"), -1, int16(-32768), "tëxt\n",
		13*time.Hour + 14*time.Minute + 15*time.Second + 123456789, time.UnixMilli(1709206496789).UTC(), timeuuid, int8(-128), uuid, varint,
		[]string{"b", "a", "b"}, []int{1, 2, 3}, map[string]float64{"a": 1.5, "z": 0.25}, [][]int{{1, 2}, {3}}, address{"Main", []int{1, 2}},
	}
	columns := "a, bi, bl, bo, da, de, d, du, f, ine, i, si, te, ti, ts, tu, ty, u, vi, l, s, m, n, ad"
	marks := strings.Repeat(", ?", len(written))
	// gocql takes and gives a tuple as the values in it.
	insert := "INSERT INTO kinds (id, " + columns + ", t) VALUES (?" + marks + ", (?, ?))"
	check(session.Query(insert, append(append([]any{2}, written...), 7, "seven")...).Exec())
	nulls := []any{3}
	for _, value := range written {
		nulls = append(nulls, reflect.Zero(reflect.PointerTo(reflect.TypeOf(value))).Interface())
	}
	check(session.Query(insert, append(nulls, nil, nil)...).Exec())
	for id := 1; id <= 3; id++ {
		read := make([]any, len(written)+2)
		for at, value := range append(slices.Clone(written), 7, "seven") {
			read[at] = reflect.New(reflect.PointerTo(reflect.TypeOf(value))).Interface()
		}
		check(session.Query("SELECT "+columns+", t FROM kinds WHERE id = ?", id).Scan(read...))
		alike, nulls := 0, 0
		for at, value := range append(slices.Clone(written), 7, "seven") {
			found := reflect.ValueOf(read[at]).Elem()
			if found.IsNil() {
				nulls++
			} else if reflect.DeepEqual(found.Elem().Interface(), value) {
				alike++
			} else {
				fmt.Println("column", at, "has", found.Elem().Interface(), "and not", value)
			}
		}
		// The tuple has two of them.
		fmt.Printf("values of row %d: %d alike, %d null\n", id, max(0, alike-1), max(0, nulls-1))
	}
}

func vectors(session *gocql.Session) {
	if !hasVectors {
		return
	}
	check(session.Query("INSERT INTO vectors (id, v) VALUES (1, ?)", []float32{1, 2.5, -3}).Exec())
	var vector []float32
	check(session.Query("SELECT v FROM vectors WHERE id = ?", 1).Scan(&vector))
	fmt.Printf("vector: %.1f %.1f %.1f\n", vector[0], vector[1], vector[2])
}

// schemaChange runs one prepared SELECT * before and after columns came and went, which move the others.
func schemaChange(session *gocql.Session) {
	show := func(when string) {
		row := map[string]any{}
		check(session.Query("SELECT * FROM altered WHERE id = ?", 1).MapScan(row))
		for _, name := range slices.Sorted(maps.Keys(row)) {
			when += fmt.Sprintf(" %s=%v", name, row[name])
		}
		fmt.Println(when)
	}
	check(session.Query("INSERT INTO altered (id, m, z) VALUES (?, ?, ?)", 1, 5, "last").Exec())
	show("at first:")
	check(session.Query("ALTER TABLE altered ADD a text").Exec())
	check(session.Query("UPDATE altered SET a = ? WHERE id = ?", "first", 1).Exec())
	show("with a column more:")
	check(session.Query("ALTER TABLE altered DROP m").Exec())
	show("with a column less:")
}

func pages(session *gocql.Session) {
	for c := range 1000 {
		check(session.Query("INSERT INTO paged (id, c) VALUES (?, ?)", c%7, c).Exec())
	}
	seen, rows, largest := map[int]bool{}, 0, 0
	for state, more := []byte(nil), true; more; more = len(state) > 0 {
		iter := session.Query("SELECT c FROM paged").PageSize(70).PageState(state).Iter()
		state = iter.PageState()
		largest = max(largest, iter.NumRows())
		for left, c := iter.NumRows(), 0; left > 0 && iter.Scan(&c); left-- {
			seen[c] = true
			rows++
		}
		check(iter.Close())
	}
	fmt.Printf("rows: %d, %d of them different, in pages of %d\n", rows, len(seen), largest)
}

// subscription prints each new result, and makes the next change after a page without changes.
func subscription(session *gocql.Session) {
	writes := []string{
		"UPDATE scores SET points = 1 WHERE game = 'chess' AND player = 'b'",
		"UPDATE scores SET points = 2 WHERE game = 'chess' AND player = 'a'",
		"UPDATE scores SET points = 3 WHERE game = 'chess' AND player = 'b'",
		"DELETE FROM scores WHERE game = 'chess' AND player = 'a'",
	}
	// gocql does not prepare SUBSCRIBE, so it cannot bind values.
	iter := session.Query("SUBSCRIBE TO (SELECT player, points FROM scores WHERE game = 'chess')").Iter()
	var op, player, shown string
	var points int
	var from, to *int
	var rows, key []string
	for awaitsChange := true; iter.Scan(&op, &player, &points, &from, &to, &key); {
		if op == "reset" {
			rows = nil
		}
		if from != nil {
			rows = slices.Delete(rows, *from, *from+1)
		}
		if to != nil {
			rows = slices.Insert(rows, *to, fmt.Sprint(player, points))
		}
		if op != "progress" {
			continue
		}
		if text := fmt.Sprint(rows); text != shown {
			shown, awaitsChange = text, false
			fmt.Println("subscribed:", text)
			if len(writes) == 0 {
				break
			}
		} else if !awaitsChange {
			check(session.Query(writes[0]).Exec())
			writes, awaitsChange = writes[1:], true
		}
	}
	check(iter.Close())
}

func batches(session *gocql.Session) {
	logged := session.NewBatch(gocql.LoggedBatch)
	for id := range 5 {
		logged.Query("INSERT INTO batched (id, v) VALUES (?, ?)", id, "in a batch")
	}
	logged.Query("DELETE FROM batched WHERE id = 0")
	check(session.ExecuteBatch(logged))
	var rows int
	check(session.Query("SELECT COUNT(*) FROM batched").Scan(&rows))
	counters := session.NewBatch(gocql.CounterBatch)
	counters.Query("UPDATE counted SET n = n + ? WHERE id = ?", int64(3), 1)
	counters.Query("UPDATE counted SET n = n - ? WHERE id = ?", int64(1), 1)
	check(session.ExecuteBatch(counters))
	var count int64
	check(session.Query("SELECT n FROM counted WHERE id = ?", 1).Scan(&count))
	fmt.Println("batches:", rows, "rows, counter at", count)
}

func conditions(session *gocql.Session) {
	try := func(statement string, values ...any) {
		row := map[string]any{}
		applied, err := session.Query(statement, values...).MapScanCAS(row)
		check(err)
		if applied {
			fmt.Println("applied")
		} else {
			fmt.Println("not applied to", row["v"])
		}
	}
	try("INSERT INTO conditional (id, v) VALUES (1, ?) IF NOT EXISTS", "one")
	try("INSERT INTO conditional (id, v) VALUES (1, ?) IF NOT EXISTS", "two")
	try("UPDATE conditional SET v = ? WHERE id = 1 IF v = ?", "three", "one")
	try("UPDATE conditional SET v = ? WHERE id = 1 IF v = ?", "four", "one")
}

func compression() {
	long := strings.Repeat("long ", 2000)
	for _, one := range compressions {
		cluster := configuration()
		cluster.ProtoVersion = one.version
		cluster.Compressor = one.compressor
		session, err := cluster.CreateSession()
		check(err)
		check(session.Query("INSERT INTO batched (id, v) VALUES (?, ?)", 9, long).Exec())
		var back string
		check(session.Query("SELECT v FROM batched WHERE id = ?", 9).Scan(&back))
		fmt.Printf("%s: %t\n", one.compressor.Name(), back == long)
		session.Close()
	}
}

// announced needs the server's event: the driver keeps what it read of a schema until there is one.
func announced(session *gocql.Session) {
	ask("make a table")
	until("the table is announced", func() bool {
		shop, err := session.KeyspaceMetadata("shop")
		check(err)
		return shop.Tables["announced"] != nil
	})
	fmt.Println("announced: a table")
}

func nodeLost(session *gocql.Session, nodes *watched) {
	lost := os.Args[1]
	var written, byLost atomic.Int64
	var over atomic.Bool
	var workers sync.WaitGroup
	// No more executions than nodes that live: one that finds no node left fails the request, while the others still wait.
	speculation := &gocql.SimpleSpeculativeExecution{NumAttempts: 1, TimeoutDelay: 200 * time.Millisecond}
	for worker := range 4 {
		workers.Go(func() {
			for n := 0; !over.Load(); n++ {
				id := worker + 4*n
				check(session.Query("INSERT INTO survived (id) VALUES (?)", id).Idempotent(true).SetSpeculativeExecutionPolicy(speculation).Exec())
				var found int
				iter := session.Query("SELECT id FROM survived WHERE id = ?", id).Idempotent(true).SetSpeculativeExecutionPolicy(speculation).Iter()
				if !iter.Scan(&found) {
					check(fmt.Errorf("row %d is missing: %v", id, iter.Close()))
				}
				if iter.Host().ConnectAddress().String() == lost {
					byLost.Add(1)
				}
				check(iter.Close())
				written.Add(1)
			}
		})
	}
	more := func(counter *atomic.Int64) {
		before := counter.Load()
		until("requests go on", func() bool { return counter.Load() > before+100 })
	}
	more(&byLost)
	ask("kill the node")
	until("the node is known to be down", func() bool { return !nodes.isUp(lost) })
	more(&written)
	ask("start it again")
	until("the node is known to be up", func() bool { return nodes.isUp(lost) })
	more(&byLost)
	over.Store(true)
	workers.Wait()
	var rows int64
	check(session.Query("SELECT COUNT(*) FROM survived").Scan(&rows))
	fmt.Println("a node was lost and came back; rows missing:", written.Load()-rows)
}
