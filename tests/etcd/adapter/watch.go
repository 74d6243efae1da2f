package main

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
)

// Watch answers on one goroutine, so "created" comes before the first event.
func (s *server) Watch(stream pb.Watch_WatchServer) error {
	ctx, requests := stream.Context(), make(chan *pb.WatchRequest)
	go func() {
		for r, err := stream.Recv(); err == nil; r, err = stream.Recv() {
			select {
			case requests <- r:
			case <-ctx.Done():
			}
		}
	}()
	w := watches{s.store, s.store.kv.NewWatchStream(), map[mvcc.WatchID]*pb.WatchCreateRequest{}}
	defer w.source.Close()
	for ticks := time.Tick(*progress); ; {
		var answer *pb.WatchResponse
		select {
		case <-ctx.Done():
			return ctx.Err()
		case r := <-requests:
			answer = w.obey(ctx, r)
		case news := <-w.source.Chan():
			answer = w.tell(ctx, news)
		case <-ticks:
			for id, r := range w.open {
				if r.ProgressNotify {
					w.source.RequestProgress(id)
				}
			}
		}
		if answer != nil && stream.Send(answer) != nil {
			return nil
		}
	}
}

type watches struct {
	store  *store
	source mvcc.WatchStream
	open   map[mvcc.WatchID]*pb.WatchCreateRequest
}

func (w watches) obey(ctx context.Context, request *pb.WatchRequest) *pb.WatchResponse {
	if r := request.GetCancelRequest(); r != nil {
		delete(w.open, mvcc.WatchID(r.WatchId))
		_ = w.source.Cancel(mvcc.WatchID(r.WatchId))
		return &pb.WatchResponse{Header: w.store.header(), WatchId: r.WatchId, Canceled: true}
	}
	r := request.GetCreateRequest()
	if r == nil {
		w.source.RequestProgressAll()
		return nil
	}
	if string(r.RangeEnd) == "\x00" {
		r.RangeEnd = []byte{}
	}
	unwanted := func(e *mvccpb.Event) bool {
		return slices.Contains(r.Filters, pb.WatchCreateRequest_FilterType(e.Type))
	}
	id, err := w.source.Watch(
		ctx, mvcc.WatchID(r.WatchId), r.Key, r.RangeEnd, r.StartRevision, unwanted)
	if err == nil {
		w.open[id] = r
	}
	return &pb.WatchResponse{Header: w.store.header(), WatchId: int64(id),
		Created: true, Canceled: err != nil}
}

func (w watches) tell(ctx context.Context, news mvcc.WatchResponse) *pb.WatchResponse {
	r := w.open[news.WatchID]
	if r == nil && news.WatchID >= 0 {
		return nil
	}
	answer := &pb.WatchResponse{Header: &pb.ResponseHeader{Revision: news.Revision},
		WatchId: int64(news.WatchID), CompactRevision: news.CompactRevision,
		Canceled: news.CompactRevision != 0}
	for _, e := range news.Events {
		event := &mvccpb.Event{Type: e.Type, Kv: e.Kv}
		if r.PrevKv && e.Kv.Version != 1 {
			old, err := w.store.kv.Range(ctx, e.Kv.Key, nil, mvcc.RangeOptions{Rev: e.Kv.ModRevision - 1})
			if err == nil && len(old.KVs) == 1 {
				event.PrevKv = old.KVs[0]
			}
		}
		answer.Events = append(answer.Events, event)
	}
	return answer
}
