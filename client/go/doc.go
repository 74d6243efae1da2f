// Package quorum is the client of Quorum, a service of replicated logs.
//
//	client, err := quorum.Connect(ctx, "10.0.0.1:7101,10.0.0.2:7101,10.0.0.3:7101")
//	producer, err := client.Producer(ctx, "orders", nil)
//	committed, err := producer.Put(ctx, "order-17", []byte("paid"))
//	for entry, err := range client.Tail(ctx, "orders", committed.Partition, nil) {
//
// [Client.Consume] reads a topic as a consumer group, which resumes where it stopped. [Client.Lead]
// shares the partitions of a topic among the copies of a program. [Client.Machine] replicates a
// state machine, in place of a Raft library. [Client.KV] has keys, watches and locks.
//
// A [Producer] appends each record once, and a [NamedProducer] also shuts out its predecessors.
// [Client.Tail] reads a partition, [Client.TailMany] reads thousands, and a [Table] keeps the last
// value of each key. All of them go on when nodes fail. A failed append is [ErrRefused] or
// [ErrUnknown].
//
// The package quorum/v1 has the stubs of all calls. [Dial], [Retry], [Follow], [IsRetryable] and
// [Reason] are for programs that use the stubs alone. The package quorumtest starts a node for
// your tests.
package quorum
