// The driver of the fault suite for the Go library. ../driver.py describes its protocol.
//
//	driver ROLE NODES TOPIC NAME [OPTION...]
package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
)

var (
	topic, name = os.Args[3], os.Args[4]
	options     = map[string]int{"partitions": 1, "poll": 50}
	// These are closed by their commands.
	counting, returning = make(chan struct{}), make(chan struct{})
	// These get a value for each command.
	syncs, bursts = make(chan struct{}, 1000), make(chan struct{}, 1000)
	// The words of each other command. It is closed at the end of the input.
	calls = make(chan []string, 1000)
)

func has(option string) bool { return options[option] != 0 }

func millis(word string) time.Duration { return time.Duration(options[word]) * time.Millisecond }

func say(words ...any) {
	line := strings.TrimSuffix(fmt.Sprintln(words...), "\n")
	fmt.Println(strings.ReplaceAll(line, "\n", " "))
}

func happened(event <-chan struct{}) bool {
	select {
	case <-event:
		return true
	default:
		return false
	}
}

// await returns false if the context has ended.
func await[T any](ctx context.Context, event <-chan T) bool {
	select {
	case <-event:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func number(shard *quorum.Shard) int {
	value, _ := shard.Table().Get("n")
	first, _, _ := strings.Cut(string(value), " ")
	n, _ := strconv.Atoi(first)
	return n
}

var errPoison = errors.New("the table has the key poison")

func visit(ctx context.Context, shard *quorum.Shard, rows map[string][]byte, key string) error {
	token := shard.Token().Offset
	child, own := strings.TrimSuffix(key, "db")+"vm", fmt.Sprint(key, "/", token)
	spec, status := strings.Fields(string(rows[key]))[0], strings.Fields(string(rows[child]))[1]
	visits, _ := shard.Table().Get(own)
	n, _ := strconv.Atoi(string(visits))
	_, err := shard.CompareAndSet(ctx, own, visits, fmt.Append(nil, n+1))
	if errors.Is(err, quorum.ErrConflict) {
		say("conflict", own)
	} else if err != nil {
		return err
	}
	_, err = shard.Txn(ctx, quorum.Txn{
		Conditions: []quorum.Condition{
			{Key: key, IfValue: rows[key]},
			{Key: child, IfValue: rows[child]},
		},
		Puts: []quorum.Put{
			{Key: key, Value: fmt.Appendf(nil, "%s %s %d", spec, spec, token)},
			{Key: child, Value: fmt.Appendf(nil, "%s %s %d", spec, status, token)},
		},
	})
	if !errors.Is(err, quorum.ErrConflict) {
		return err
	}
	if now, _ := shard.Table().Get(key); string(now) == string(rows[key]) {
		key = child
	}
	say("conflict", key)
	return nil
}

func reconcile(ctx context.Context, shard *quorum.Shard) error {
	rows := shard.Table().State().Rows
	for key, value := range rows {
		words := strings.Fields(string(value))
		if !strings.HasSuffix(key, "/db") || words[0] == words[1] {
			continue
		}
		if err := visit(ctx, shard, rows, key); err != nil {
			return err
		}
	}
	return nil
}

func step(ctx context.Context, shard *quorum.Shard) error {
	if has("reconcile") {
		return reconcile(ctx, shard)
	}
	if _, poisoned := shard.Table().Get("poison"); poisoned {
		return errPoison
	}
	if has("deadline") {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, millis("deadline"))
		defer cancel()
	}
	if has("oversized") {
		shard.Send(ctx, quorum.Record{Key: []byte("big"), Value: make([]byte, 2<<20)})
	}
	token := shard.Token().Offset
	_, err := shard.Put(ctx, "n", fmt.Append(nil, number(shard)+1, token))
	if err != nil {
		say("failed", shard.Partition(), token, err)
	}
	return err
}

func count(ctx context.Context, shard *quorum.Shard) error {
	if !await(ctx, counting) {
		return nil
	}
	for ctx.Err() == nil {
		err := step(ctx, shard)
		if err == errPoison || err != nil && !has("deadline") && ctx.Err() == nil {
			return err
		}
		if !has("last-word") {
			await(ctx, time.After(50*time.Millisecond))
		}
	}
	if has("last-word") {
		outcome := "ok"
		if step(context.WithoutCancel(ctx), shard) != nil {
			outcome = "failed"
		}
		say("last", shard.Partition(), shard.Token().Offset, outcome)
	}
	return nil
}

func showChanges(ctx context.Context, shard *quorum.Shard) {
	for shown := []byte(nil); ctx.Err() == nil; {
		changed := shard.Table().Changed()
		if job, found := shard.Table().Get("job"); found && !bytes.Equal(job, shown) {
			shown = job
			say("seen", shard.Partition(), string(job))
		}
		await(ctx, changed)
	}
}

func work(ctx context.Context, shard *quorum.Shard) error {
	say("own", shard.Partition(), shard.Token().Offset, shard.Table().Len(), number(shard))
	defer say("end", shard.Partition(), shard.Token().Offset)
	if has("hang") {
		<-returning
	}
	if has("changes") {
		showChanges(ctx, shard)
		return nil
	}
	return count(ctx, shard)
}

func member(ctx context.Context, client *quorum.Client) error {
	lead := &quorum.LeadOptions{Member: name, Address: "at-" + name,
		RestartOnError: has("restart"), LeaveOnHang: has("leave-stuck")}
	lead.Producer.StopAtFailure = has("stop-at-failure")
	lead.Table = func(uint32) quorum.TableOptions {
		return quorum.TableOptions{OnChange: func(key string, _ []byte) {
			if has("panic") && key == "panic" {
				panic("a bug")
			}
		}}
	}
	return client.LeadWith(ctx, topic, lead, work)
}

// numbered returns the value or the command with the number i.
func numbered(i int) []byte {
	if !has("pad") {
		return fmt.Appendf(nil, "%s %d", name, i)
	}
	padding := make([]byte, options["pad"])
	rand.Read(padding)
	return fmt.Appendf(nil, "%s %d %s", name, i, padding)
}

func produce(ctx context.Context, client *quorum.Client) error {
	await(ctx, counting)
	producer, err := client.Producer(ctx, topic,
		&quorum.ProducerOptions{BatchBytes: options["batch-bytes"]})
	if err != nil {
		return err
	}
	var outcomes sync.WaitGroup
	defer outcomes.Wait()
	window := make(chan struct{}, options["window"])
	for i := 1; ctx.Err() == nil; i++ {
		record := quorum.Record{Value: numbered(i)}
		writer := producer.Partition(uint32(i % options["partitions"]))
		report := func(committed quorum.Committed, err error) {
			sayNumbered(i, err, "acked", i, committed.Partition, committed.Offset)
		}
		if has("window") {
			window <- struct{}{}
			pending := writer.Send(context.Background(), record)
			outcomes.Go(func() { report(pending.Wait(context.Background())); <-window })
		} else {
			report(writer.Append(context.Background(), record))
			await(ctx, time.After(10*time.Millisecond))
		}
	}
	return nil
}

func sayNumbered(i int, err error, success ...any) {
	switch {
	case err == nil:
		say(success...)
	case errors.Is(err, quorum.ErrRefused):
		say("refused", i, err)
	default:
		say("unknown", i, err)
	}
}

var handlerCalls atomic.Int64

func handle(ctx context.Context, batch quorum.Batch) error {
	line, values := []any{"batch", batch.Partition, batch.Token.Offset}, map[string]bool{}
	for _, entry := range batch.Entries {
		line, values[string(entry.Value)] = append(line, entry.Offset), true
	}
	if say(line...); values["poison"] {
		return errors.New("a value is poison")
	}
	pause := millis("pause") + millis("each")*time.Duration(len(batch.Entries))
	if values["hang"] && !await(ctx, returning) || !await(ctx, time.After(pause)) {
		say("cancelled", batch.Partition, batch.Token.Offset)
		return ctx.Err()
	}
	if has("flaky") && handlerCalls.Add(1)%int64(options["flaky"]) == 0 {
		return errors.New("the handler is flaky")
	}
	say("handled", batch.Partition, batch.Token.Offset)
	return nil
}

func consume(ctx context.Context, client *quorum.Client) error {
	o := &quorum.ConsumeOptions{Member: name, BatchRecords: options["batch"],
		StoreInterval: millis("interval"), UntilEnd: has("until-end"),
		OnError: func(p uint32, err error) { say("failed", p, err) }}
	if has("latest") {
		o.Start = quorum.FromLatest()
	} else if has("since") {
		o.Start = quorum.FromTime(time.UnixMilli(int64(options["since"])))
	}
	return client.Consume(ctx, topic, topic+"-group", o, handle)
}

func show(partition uint32, entry quorum.Entry) {
	if has("panic") {
		panic("a bug")
	}
	say("record", partition, entry.Offset, string(entry.Value))
}

func tail(ctx context.Context, client *quorum.Client) error {
	for entry, err := range client.Tail(ctx, topic, 0, nil) {
		if err != nil {
			return err
		}
		show(0, entry)
	}
	return nil
}

func tailMany(ctx context.Context, client *quorum.Client) error {
	tails := client.TailMany()
	for partition := range uint32(options["partitions"]) {
		tails.Add(topic, partition, nil)
	}
	for entry, err := range tails.All(ctx) {
		if err != nil {
			return err
		}
		show(entry.Partition, entry.Entry)
	}
	return nil
}

func table(ctx context.Context, client *quorum.Client) error {
	// The loop reports the table's failure itself.
	table, err := client.Table(ctx, topic, 0, &quorum.TableOptions{StaleOK: true})
	if err != nil {
		return err
	}
	view := func() string {
		state, _ := table.State() // With StaleOK, it cannot fail.
		rows := state.Rows
		return cmp.Or(string(rows["a"]), "-") + " " + cmp.Or(string(rows["b"]), "-")
	}
	for shown := ""; table.Err() == nil && await(ctx, time.After(millis("poll"))); {
		if now := view(); now != shown {
			shown = now
			say("rows", now)
		}
		if happened(syncs) {
			if err := table.Sync(ctx); err != nil {
				return err
			}
			say("synced", view())
		}
	}
	return table.Err()
}

func owners(ctx context.Context, client *quorum.Client) error {
	for owners, err := range client.WatchOwners(ctx, topic, "") {
		if err != nil {
			return err
		}
		say("owners", len(owners.Members), len(owners.Unowned))
	}
	return nil
}

func keys(ctx context.Context, client *quorum.Client) error {
	producer, err := client.Producer(ctx, topic, nil)
	if err != nil {
		return err
	}
	var state quorum.KeyState
	for words := range calls {
		verb, value := words[0], words[len(words)-1]
		switch {
		case verb == "get" || verb == "stale":
			got, err := client.Get(ctx, topic, words[1], &quorum.GetOptions{StaleOK: verb == "stale"})
			if err != nil {
				say("done refused", err)
			} else {
				state = got
				say("done ok", cmp.Or(string(state.Value), "-"))
			}
		case verb == "put" && value == "-":
			sayOutcome(producer.Delete(ctx, words[1]))
		case verb == "put":
			sayOutcome(producer.Put(ctx, words[1], []byte(value)))
		case value == "-":
			sayOutcome(producer.CompareAndDelete(ctx, state))
		default:
			sayOutcome(producer.CompareAndSet(ctx, state, []byte(value)))
		}
	}
	return nil
}

func keyValues(ctx context.Context, client *quorum.Client) error {
	kv := client.KV(topic)
	for words := range calls {
		ttl, _ := time.ParseDuration(words[len(words)-1] + "ms")
		switch words[0] {
		case "get":
			switch entry, found, err := kv.Get(ctx, words[1]); {
			case err != nil:
				say("done refused", err)
			case found:
				say("done ok", string(entry.Value), entry.Version)
			default:
				say("done ok - -")
			}
		case "put":
			if words[2] == "-" {
				sayOutcome(nil, kv.Delete(ctx, words[1], nil))
			} else {
				sayOutcome(kv.Put(ctx, words[1], []byte(words[2]), nil))
			}
		case "cas":
			condition := quorum.IfVersion(words[3])
			if words[3] == "-" {
				condition = quorum.IfAbsent()
			}
			sayOutcome(kv.Put(ctx, words[1], []byte(words[2]), &quorum.PutOptions{If: condition}))
		case "start":
			var condition quorum.Precondition
			if words[1] == "cas" {
				condition = quorum.IfAbsent()
			}
			go func() {
				_, err := kv.Put(ctx, words[2], []byte(words[3]), &quorum.PutOptions{If: condition})
				say("ended", words[2], outcomeOf(err))
			}()
		case "lease":
			sayOutcome(kv.Put(ctx, words[1], []byte(words[2]), &quorum.PutOptions{TTL: ttl}))
		case "list":
			if entries, err := kv.List(ctx, words[1]); err != nil {
				say("done refused", err)
			} else {
				sayEntries("done ok", entries)
			}
		case "watch":
			for changes, err := range kv.Watch(ctx, words[1]) {
				if err != nil {
					return err
				}
				sayEntries("map", slices.Collect(maps.Values(changes.Rows)))
			}
		case "lock":
			sayOutcome(nil, kv.Lock(ctx, words[1], &quorum.LockOptions{TTL: ttl, Holder: name}, hold))
		case "try":
			sayOutcome(nil, kv.Lock(ctx, words[1], &quorum.LockOptions{WaitMax: ttl}, hold))
		case "cancel":
			limited, cancel := context.WithTimeout(ctx, ttl)
			idle := func(context.Context, *quorum.Lock) error { return nil }
			sayOutcome(nil, kv.Lock(limited, words[1], &quorum.LockOptions{TTL: time.Hour}, idle))
			cancel()
		case "history":
			sayHistory(ctx, client, words[1])
		case "echo":
			if entry, err := kv.Put(ctx, words[1], []byte(words[2]), nil); err != nil {
				sayOutcome(nil, err)
			} else {
				say("done ok", string(entry.Value))
			}
		}
	}
	return nil
}

func sayHistory(ctx context.Context, client *quorum.Client, key string) {
	page, err := client.History().History(ctx,
		&pb.HistoryRequest{Topic: topic, Keys: &pb.HistoryRequest_Key{Key: key}})
	if err != nil {
		say("done refused", err)
		return
	}
	line := []any{"done ok"}
	for _, entry := range page.Entries {
		line = append(line, cmp.Or(entry.GetValue(), "-"))
	}
	say(line...)
}

func sayEntries(line string, entries []quorum.KeyEntry) {
	slices.SortFunc(entries, func(a, b quorum.KeyEntry) int { return strings.Compare(a.Key, b.Key) })
	for _, entry := range entries {
		line += fmt.Sprintf(" %s=%s", entry.Key, entry.Value)
	}
	say(line)
}

func hold(ctx context.Context, lock *quorum.Lock) error {
	say("locked", lock.Token().Offset)
	for words := range calls {
		switch words[0] {
		case "fenced":
			puts := []quorum.Put{{Key: words[1], Value: []byte(words[2])}}
			if _, err := lock.Txn(context.Background(), quorum.Txn{Puts: puts}); err != nil {
				say("fenced failed", err)
			} else {
				say("fenced ok")
			}
		case "held":
			say("held", lock.Held())
		case "await-loss":
			<-ctx.Done()
			return nil
		case "unlock":
			return nil
		}
	}
	return nil
}

func sayOutcome(_ any, err error) { say("done", outcomeOf(err)) }

func outcomeOf(err error) string {
	switch {
	case err == nil:
		return "ok"
	case errors.Is(err, quorum.ErrLost):
		return "lost"
	case errors.Is(err, quorum.ErrConflict):
		return "conflict"
	case errors.Is(err, quorum.ErrRefused):
		return "refused " + err.Error()
	default:
		return "unknown " + err.Error()
	}
}

func obey(stop context.CancelFunc) {
	defer stop()
	defer close(calls)
	events := map[string]chan struct{}{"count": counting, "return": returning}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		if event := events[lines.Text()]; event != nil && !happened(event) {
			close(event)
		} else if lines.Text() == "stop" {
			stop()
		} else if lines.Text() == "sync" {
			syncs <- struct{}{}
		} else if lines.Text() == "burst" {
			bursts <- struct{}{}
		} else if words := strings.Fields(lines.Text()); len(words) > 0 {
			calls <- words
		}
	}
}

func run(ctx context.Context) error {
	roles := map[string]func(context.Context, *quorum.Client) error{"member": member,
		"machine": machine, "keys": keys, "kv": keyValues, "consume": consume,
		"produce": produce, "tail": tail, "tail-many": tailMany, "table": table, "owners": owners}
	dial := []grpc.DialOption{grpc.WithChainUnaryInterceptor(holdUpload)}
	if has("direct") {
		dial = append(dial, quorum.WithDirect())
	}
	if has("tls") {
		dial = append(dial, quorum.WithTLSDir(filepath.Dir(os.Getenv("DRIVER_CA"))))
	}
	client, err := quorum.Connect(ctx, os.Args[2], dial...)
	if err != nil {
		return err
	}
	defer client.Close()
	return roles[os.Args[1]](ctx, client)
}

func main() {
	slog.SetLogLoggerLevel(slog.LevelDebug)
	for _, option := range os.Args[5:] {
		word, value, _ := strings.Cut(option, "=")
		options[word], _ = strconv.Atoi(cmp.Or(value, "1"))
	}
	ctx, stop := context.WithCancel(context.Background())
	go obey(stop)
	switch err := run(ctx); {
	case err == nil || ctx.Err() != nil && errors.Is(err, context.Canceled):
		say("exit ok")
	case errors.Is(err, quorum.ErrMemberReplaced):
		say("exit replaced")
	default:
		say("exit error", err)
	}
}
