//go:build !against

package main

// The verbs that call KeyService.Batch with a bare stub. The library of --against may lack it.

import (
	"errors"
	"fmt"
	"io"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"

	"quorum/bench/loop"
)

const batchOperations = 64

func init() {
	verbs["batch-get"] = verb{"KEYS OPERATIONS SECONDS", func(b bench, n []float64) any {
		return b.batches(n, func(q quorumStore, key string) *pb.BatchRequest_Operation {
			return &pb.BatchRequest_Operation{
				Request: &pb.BatchRequest_Operation_Get{Get: q.getRequest(key)}}
		})
	}}
	verbs["batch-put"] = verb{"KEYS OPERATIONS SECONDS", func(b bench, n []float64) any {
		return b.batches(n, func(q quorumStore, key string) *pb.BatchRequest_Operation {
			return &pb.BatchRequest_Operation{
				Request: &pb.BatchRequest_Operation_Put{Put: q.putRequest(key)}}
		})
	}}
}

// batches keeps so many operations outstanding. Each counts as a record.
func (b bench) batches(n []float64,
	operation func(q quorumStore, key string) *pb.BatchRequest_Operation) any {
	q := b.called().(quorumStore)
	load := loop.Load{Outstanding: int(n[1]) / batchOperations, Records: batchOperations,
		Length: seconds(n[2])}
	return measure(load, func() error {
		request := &pb.BatchRequest{}
		for range batchOperations {
			request.Operations = append(request.Operations, operation(q, b.key(anyOf(n[0]))))
		}
		stream, missing := must(q.keys.Batch(b.ctx, request)), batchOperations
		for {
			answer, err := stream.Recv()
			if errors.Is(err, io.EOF) && missing == 0 {
				return nil
			} else if err != nil {
				return fmt.Errorf("a Batch lacks %d results: %w", missing, err)
			}
			for _, result := range answer.Results {
				if result.GetGet().GetEntry() == nil && result.GetPut() == nil {
					return fmt.Errorf("an operation has failed, or has not found its key: %v", result)
				}
				missing--
			}
		}
	})
}
