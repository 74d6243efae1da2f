// Command checker runs the traffic of etcd's robustness tests until its input ends, and then
// validates the history with etcd's model.
//
//	checker NODES TOPIC ADAPTERS (kubernetes | leases)
//
// It prints "running" when the traffic has begun, and its verdict as a line of JSON.
package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"sync"
	"time"

	quorum "github.com/quorum-log/quorum/client/go"
	"go.etcd.io/etcd/server/v3/storage/wal"
	"go.etcd.io/etcd/tests/v3/robustness/client"
	"go.etcd.io/etcd/tests/v3/robustness/identity"
	"go.etcd.io/etcd/tests/v3/robustness/report"
	"go.etcd.io/etcd/tests/v3/robustness/traffic"
	"go.etcd.io/etcd/tests/v3/robustness/validate"
	"go.etcd.io/raft/v3/raftpb"
	"go.uber.org/zap"
	"golang.org/x/time/rate"
)

const lastKey = "the-last-key"

var (
	quiet = zap.NewNop()
	kinds = map[string]traffic.Traffic{
		"kubernetes": traffic.Kubernetes, "leases": traffic.EtcdPutDeleteLease}
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Panic(err)
	}
	return value
}

// record copies the partition into an etcd WAL, from which the model reads the committed commands.
// It must run with the traffic, because snapshots remove the beginning of the log.
func record(ctx context.Context, from *quorum.Client, topic, dir string) {
	var entries []*raftpb.Entry
	term := new(uint64(1))
	for entry, err := range from.Tail(ctx, topic, 0, nil) {
		entries = append(entries, &raftpb.Entry{
			Term: term, Index: new(uint64(len(entries) + 1)), Data: must(entry, err).Value})
		if bytes.Contains(entry.Value, []byte(lastKey)) {
			break
		}
	}
	file := must(wal.Create(quiet, dir+"/member/wal", nil))
	must(0, file.Save(&raftpb.HardState{Term: term, Commit: new(uint64(len(entries)))}, entries))
	must(0, file.Close())
}

func runTraffic(ctx context.Context, kind traffic.Traffic, to []string) []report.ClientReport {
	traffic.RequestTimeout, traffic.WatchTimeout = 2*time.Second, 2*time.Second
	clients, end := client.NewSet(identity.NewIDProvider(), time.Now()), make(chan struct{})
	must(0, traffic.CheckEmptyDatabaseAtStart(ctx, quiet, to, clients))
	p := traffic.RunTrafficLoopParam{
		QPSLimiter:                         rate.NewLimiter(150, 20),
		IDs:                                clients.IdentityProvider(),
		LeaseIDStorage:                     identity.NewLeaseIDStorage(),
		NonUniqueRequestConcurrencyLimiter: traffic.NewConcurrencyLimiter(3),
		KeyStore:                           traffic.NewKeyStore(10, "key"),
		Storage:                            traffic.NewKubernetesStorage(),
		Finish:                             end,
	}
	loops := new(sync.WaitGroup)
	must(0, traffic.SimulateKeyValueTraffic(ctx, loops, &traffic.KeyValueMedium, to, clients, kind, p))
	must(0, traffic.SimulateWatchTraffic(ctx, loops, &traffic.WatchDefault, to, clients, kind,
		traffic.RunWatchLoopParam{Config: traffic.WatchDefault, QPSLimiter: p.QPSLimiter,
			KeyStore: p.KeyStore, Storage: p.Storage, Finish: end, Logger: quiet}))
	must(0, traffic.SimulateCompactionTraffic(ctx, loops, &traffic.CompactionDefault, to, clients,
		kind, traffic.RunCompactLoopParam{Period: 2 * time.Second, Finish: end}))
	fmt.Println("running")
	must(io.Copy(io.Discard, os.Stdin))
	close(end)
	loops.Wait()
	must(must(clients.NewClient(to)).Put(ctx, lastKey, "x"))
	return clients.Reports()
}

func main() {
	if len(os.Args) != 5 || kinds[os.Args[4]] == nil {
		log.Fatal("usage: checker NODES TOPIC ADAPTERS (kubernetes | leases)")
	}
	ctx, kind, dir := context.Background(), kinds[os.Args[4]], must(os.MkdirTemp("", "wal"))
	defer os.RemoveAll(dir)
	cluster := must(quorum.Connect(ctx, os.Args[1]))
	var recorder sync.WaitGroup
	recorder.Go(func() { record(ctx, cluster, os.Args[2], dir) })
	reports := runTraffic(ctx, kind, strings.Split(os.Args[3], ","))
	recorder.Wait()

	commands, calls, events := must(report.PersistedRequests(quiet, []string{dir})), 0, 0
	for _, r := range reports {
		calls, events = calls+len(r.KeyValue), events+r.WatchEventCount()
	}
	config := validate.Config{ExpectRevisionUnique: kind.ExpectUniqueRevision()}
	result := validate.ValidateAndReturnVisualize(quiet, config, reports, commands, 5*time.Minute)
	verdict := map[string]any{"calls": calls, "commands": len(commands), "events": events,
		"linearization": result.Linearization.Status}
	if err := result.Error(); err != nil {
		verdict["error"] = err.Error()
	}
	must(0, json.NewEncoder(os.Stdout).Encode(verdict))
}
