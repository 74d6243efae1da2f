package adapter

import (
	"cmp"
	"context"
	"errors"

	"github.com/kvtools/valkeyrie/store"
	quorum "github.com/quorum-log/quorum/client/go"
)

// The caller's key must show the caller's value, which need not be unique. So the lock is a second
// key. valkeyrie's suites know this suffix.
const lockSuffix = "___lock"

// lock runs KV.Lock in a goroutine. One goroutine may use it at a time.
type lock struct {
	kv  *quorum.KV
	key string
	store.LockOptions
	// Nil unless Lock has succeeded.
	unlock func() error
}

func (s *Store) NewLock(
	_ context.Context, key string, opts *store.LockOptions,
) (store.Locker, error) {
	return &lock{kv: s.kv, key: key, LockOptions: *cmp.Or(opts, &store.LockOptions{})}, nil
}

// Lock returns a channel that is closed when the holder must stop. The context limits only the
// wait.
func (l *lock) Lock(ctx context.Context) (<-chan struct{}, error) {
	holding, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer context.AfterFunc(ctx, cancel)()
	granted, ended := make(chan (<-chan struct{})), make(chan error, 1)
	hold := func(ctx context.Context, held *quorum.Lock) error {
		_, err := held.Txn(ctx, quorum.Txn{Puts: []quorum.Put{{Key: l.key, Value: l.Value}}})
		if err != nil {
			return err
		}
		granted <- ctx.Done()
		select {
		case <-ctx.Done():
		case <-l.RenewLock:
		}
		if l.DeleteOnUnlock {
			_, err = held.Txn(context.WithoutCancel(ctx), quorum.Txn{Deletes: []string{l.key}})
		}
		return err
	}
	options := &quorum.LockOptions{TTL: l.TTL}
	go func() { ended <- l.kv.Lock(holding, l.key+lockSuffix, options, hold) }()
	select {
	case lost := <-granted:
		l.unlock = func() error { cancel(); return <-ended }
		return lost, nil
	case err := <-ended:
		return nil, err
	}
}

// Unlock fails if the lock has been lost.
func (l *lock) Unlock(context.Context) error {
	if l.unlock == nil {
		return errors.New("the lock is not held")
	}
	defer func() { l.unlock = nil }()
	return l.unlock()
}
