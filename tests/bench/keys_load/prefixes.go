package main

import (
	"os"
	"strings"

	quorum "github.com/quorum-log/quorum/client/go"
)

// A KV learns the leaders after fewer calls.
const learningCalls = 200

// prefixAccess compares three callers of KV. The base is one with an entry for the topic, in the
// cluster that $KEYS_LOAD_BASE names as FOLDER=HOST:PORT,..., which has no other entries. The same
// caller and a tenant use this cluster, whose entries give the tenant the prefixes of even numbers.
func (b bench) prefixAccess(n []float64) any {
	baseFolder, baseNodes, _ := strings.Cut(os.Getenv("KEYS_LOAD_BASE"), "=")
	folder, nodes := os.Getenv("KEYS_LOAD_SECURE"), strings.Join(b.addresses, ",")
	callers := map[string]*quorum.KV{
		"base":   openKV(b.ctx, baseNodes, b.topic, baseFolder, "bench"),
		"topic":  openKV(b.ctx, nodes, b.topic, folder, "bench"),
		"tenant": openKV(b.ctx, nodes, b.topic, folder, "tenant")}
	key := func() string { return object(2*anyOf(n[0]/2), 0) }
	for _, kv := range callers {
		each(learningCalls, 16, func(int) { check(mustGet(b.ctx, kv, key())) })
	}
	result := figures{}
	compare := func(verb string, call func(*quorum.KV) error) {
		calls := map[string]func(){}
		for name, kv := range callers {
			calls[name] = func() { check(call(kv)) }
		}
		times := alternate(n[1], calls)
		for name, ms := range times {
			result[name+"_"+verb+"_ms"], result[name+"_"+verb+"_ratio"] = ms, ms/times["base"]
		}
	}
	compare("get", func(kv *quorum.KV) error { return mustGet(b.ctx, kv, key()) })
	compare("put", func(kv *quorum.KV) error {
		return errorOf(kv.Put(b.ctx, key(), nextValue(), nil))
	})
	return result
}
