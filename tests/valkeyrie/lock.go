package adapter

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"strings"
	"time"

	"github.com/kvtools/valkeyrie/store"
	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/protobuf/types/known/durationpb"
)

const (
	// The caller's key must show the caller's value, which need not be unique. So the lock is a
	// second key with a random value. valkeyrie's suites know this suffix.
	lockSuffix = "___lock"
	defaultTTL = 15 * time.Second
)

func isLock(entry *pb.KeyEntry) bool { return strings.HasSuffix(entry.GetKey(), lockSuffix) }

// lock follows the rules for a holder. One goroutine may use it at a time.
type lock struct {
	store *Store
	key   string
	store.LockOptions

	// The random value of the last attempt to acquire.
	holder  string
	topicID *uint64
	// The lock counts as lost from then on.
	safeUntil time.Time
	// Ends the renewals, and waits for that. Nil unless Lock has succeeded.
	stop func()
}

func (s *Store) NewLock(
	_ context.Context, key string, opts *store.LockOptions,
) (store.Locker, error) {
	l := &lock{store: s, key: key}
	if opts != nil {
		l.LockOptions = *opts
	}
	l.TTL = cmp.Or(l.TTL, defaultTTL)
	return l, nil
}

// Lock returns a channel that is closed when the holder must stop.
func (l *lock) Lock(ctx context.Context) (<-chan struct{}, error) {
	for {
		l.holder = rand.Text()
		absent := l.held()
		absent.Condition = &pb.TxnRequest_Condition_IfAbsent{IfAbsent: true}
		err := l.write(ctx, absent)
		// The attempt may have committed. A renewal tells.
		for isOutage(err) && pause(ctx) {
			err = l.write(ctx, l.held())
		}
		if err == nil {
			break
		}
		if conditionFailed(err) {
			err = l.awaitRelease(ctx)
		}
		if err != nil {
			return nil, err
		}
	}
	holding, cancel := context.WithCancel(l.store.life)
	lost := make(chan struct{})
	l.stop = func() { cancel(); <-lost }
	go func() {
		defer close(lost)
		l.renew(holding)
	}()
	return lost, nil
}

func (l *lock) awaitRelease(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for m := l.store.mirrorKey(l.key + lockSuffix); ; {
		if _, err := m.next(ctx); err != nil || len(m.entries) == 0 {
			return err
		}
	}
}

// renew returns when the lock is lost or given up.
func (l *lock) renew(holding context.Context) {
	for err := error(nil); err == nil; {
		ctx, cancel := context.WithDeadline(holding, l.safeUntil)
		select {
		case <-ctx.Done():
			err = ctx.Err()
		case <-l.RenewLock:
			err = context.Canceled
		case <-time.After(l.TTL / 3):
			for err = l.write(ctx, l.held()); isOutage(err) && pause(ctx); {
				err = l.write(ctx, l.held())
			}
		}
		cancel()
	}
}

func (l *lock) held() *pb.TxnRequest_Condition {
	return &pb.TxnRequest_Condition{
		KeyKind:   &pb.TxnRequest_Condition_Key{Key: l.key + lockSuffix},
		Condition: &pb.TxnRequest_Condition_IfValue{IfValue: l.holder},
	}
}

// write makes one attempt to acquire or renew.
func (l *lock) write(ctx context.Context, condition *pb.TxnRequest_Condition) error {
	own := &pb.TxnRequest_Put{KeyKind: &pb.TxnRequest_Put_Key{Key: l.key + lockSuffix},
		ValueKind: &pb.TxnRequest_Put_Value{Value: l.holder}, Ttl: durationpb.New(l.TTL)}
	shown := &pb.TxnRequest_Put{KeyKind: &pb.TxnRequest_Put_Key{Key: l.key},
		ValueKind: &pb.TxnRequest_Put_BinaryValue{BinaryValue: l.Value}}
	if l.DeleteOnUnlock {
		shown.Ttl = own.Ttl
	}
	sent := time.Now()
	ctx, cancel := context.WithTimeout(ctx, l.TTL/6)
	defer cancel()
	response, err := l.store.keys.Txn(ctx, &pb.TxnRequest{Topic: l.store.topic, TopicId: l.topicID,
		Conditions: []*pb.TxnRequest_Condition{condition}, Puts: []*pb.TxnRequest_Put{own, shown}})
	if err == nil {
		l.topicID, l.safeUntil = response.TopicId, sent.Add(l.TTL*9/10)
	}
	return err
}

// Unlock fails if the lock has been lost.
func (l *lock) Unlock(ctx context.Context) error {
	if l.stop == nil {
		return errors.New("the lock is not held")
	}
	l.stop()
	l.stop = nil
	request := &pb.TxnRequest{Topic: l.store.topic, TopicId: l.topicID,
		Conditions: []*pb.TxnRequest_Condition{l.held()},
		Deletes:    []*pb.TxnRequest_Delete{deleteOf(l.key + lockSuffix)}}
	if l.DeleteOnUnlock {
		request.Deletes = append(request.Deletes, deleteOf(l.key))
	}
	_, err := l.store.keys.Txn(ctx, request)
	return err
}
