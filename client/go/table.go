package quorum

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
)

// ErrTableFull means that the rows of a table need more than [TableOptions.BytesMax], or those of a
// watch more than [KVOptions.BytesMax].
var ErrTableFull = errors.New("the table is full")

// TableOptions are the options of [Client.Table].
type TableOptions struct {
	// OnChange is called after a key has got a value, and with nil after it was deleted. It tells
	// every difference, from the first record on, also the keys that a snapshot no longer has. The
	// table shows the record's whole batch by then. OnChange runs on the table's goroutine, so it
	// must not call Sync, WaitFor or a Close. A panic in it ends the process.
	OnChange func(key string, value []byte)
	// Keep chooses the keys of the table. By default it has all.
	Keep func(key string) bool
	// BytesMax limits the memory of the rows, 4 GiB by default. A snapshot that is being loaded may
	// take as much again.
	BytesMax int64
	// Saved is an earlier [Table.State] of the same partition, from which the table continues.
	// A position beyond the end of the log fails with [ErrRecordsGone].
	Saved TableState
	// StaleOK keeps the last rows of a failed table readable. Check [Table.Err] after each read that
	// must be current. A [ShardTable] always stays readable.
	StaleOK bool
}

// TableState is the result of all records below its position.
type TableState struct {
	Position Position
	Rows     map[string][]byte
}

// Table holds the last value of each key of a partition, and follows the log in a goroutine. It is
// made for topics with cleanup.policy=compact. Do not change the values that it returns.
//
// The rows are always the result of all records below some offset between two batches, so the
// records of one append appear together. A snapshot is loaded aside, and replaces the rows in one
// step. Records without a key are ignored. If retention deletes records that
// the table has not read, it drops all rows, because it may have missed tombstones.
//
// A table outlasts any outage, but fails for good if its topic is deleted or replaced, its access
// is denied, or it is full. Its rows then grow stale, so Get, Len, All and State return the
// failure instead, unless [TableOptions.StaleOK] is set.
type Table struct {
	tracker
	options TableOptions

	// The tracker's mutex guards the rows. Its position moves after OnChange has been called.
	shown rows
	// The rows after a reset, until they are as new as the shown ones.
	loading *rows
	// The records of the batch that is being read, and the position behind them.
	batch    []rowChange
	batchTop Position
}

// rowChange sets a key. A value is nil if the key has none.
type rowChange struct {
	key        string
	value, old []byte
}

type rows struct {
	TableState
	bytes int64
}

// set returns the old value.
func (r *rows) set(key string, value []byte) []byte {
	old := r.Rows[key]
	r.bytes += bytesOfRow(key, value) - bytesOfRow(key, old)
	if value == nil {
		delete(r.Rows, key)
	} else {
		r.Rows[key] = value
	}
	return old
}

// The memory that a row takes in addition to its key and value.
const rowOverhead = 96

const defaultRowBytesMax = 4 << 30

func bytesOfRow(key string, value []byte) int64 {
	if value == nil {
		return 0
	}
	return int64(rowOverhead + len(key) + len(value))
}

// Table returns when the table has every append that was acknowledged before the call. The context
// limits only this call, and the options may be nil. Close the table when you are done.
func (c *Client) Table(
	ctx context.Context, topic string, partition uint32, options *TableOptions,
) (*Table, error) {
	t := newTable(c, partitionName{topic, partition}, orZero(options))
	if failure := orZero(options).check(); failure != nil {
		return nil, t.describe(failure)
	}
	var life context.Context
	life, t.end = context.WithCancelCause(c.life)
	// If the log ends with a record of the system, the table learns that only from a heartbeat.
	s := &streams{client: c, at: t.at, cursor: newCursor(From(t.published)), to: t,
		heartbeat: time.Second}
	run := func() {
		defer t.end(ErrClosed)
		t.fail(s.follow(life))
	}
	if !c.spawn(run) {
		run()
	}
	err := t.Sync(ctx)
	if end := t.barrier.end.Offset; err == nil && orZero(options).Saved.Position.Offset > end {
		// The table would wait for that offset, and skip the records that arrive until then.
		err = t.describe(&Error{Code: codes.OutOfRange, cause: logEndsAt(end),
			Message: "the saved state is not of this log; open the table without it"})
	}
	if err != nil {
		t.Close()
		return nil, err
	}
	return t, nil
}

// newTable returns a reader that any cursor may feed.
func newTable(c *Client, at partitionName, options TableOptions) *Table {
	saved := options.Saved
	options.Saved, options.BytesMax = TableState{}, cmp.Or(options.BytesMax, defaultRowBytesMax)
	t := &Table{tracker: newTracker(c, "table", at, saved.Position), options: options}
	t.staleOK = options.StaleOK
	t.shown.TableState = TableState{saved.Position, make(map[string][]byte, len(saved.Rows))}
	for key, value := range saved.Rows {
		// Some encodings, such as gob, turn an empty value into nil.
		if value == nil {
			value = []byte{}
		}
		t.shown.set(key, value)
	}
	return t
}

// Get returns the value of a key, and whether it has one.
func (t *Table) Get(key string) (value []byte, found bool, err error) {
	t.mutex.RLock()
	defer t.mutex.RUnlock()
	if err := t.checkRead(t.err); err != nil {
		return nil, false, err
	}
	value, found = t.shown.Rows[key]
	return value, found, nil
}

// Len returns the number of keys.
func (t *Table) Len() (int, error) {
	t.mutex.RLock()
	defer t.mutex.RUnlock()
	if err := t.checkRead(t.err); err != nil {
		return 0, err
	}
	return len(t.shown.Rows), nil
}

// All returns the rows as they are now, in the order of their keys.
func (t *Table) All() (iter.Seq2[string, []byte], error) {
	state, err := t.State()
	return inKeyOrder(state.Rows), err
}

func inKeyOrder(rows map[string][]byte) iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) {
		for _, key := range slices.Sorted(maps.Keys(rows)) {
			if !yield(key, rows[key]) {
				return
			}
		}
	}
}

// State returns a copy of the rows with their position, for [TableOptions.Saved] or for
// [Writer.AppendIf].
func (t *Table) State() (TableState, error) {
	t.mutex.RLock()
	defer t.mutex.RUnlock()
	if err := t.checkRead(t.err); err != nil {
		return TableState{}, err
	}
	return TableState{t.shown.Position, maps.Clone(t.shown.Rows)}, nil
}

// Sync waits until the table has every append that was acknowledged before the call. It needs a
// leader. Concurrent calls share their requests to it.
func (t *Table) Sync(ctx context.Context) error { return t.sync(ctx) }

// Changed returns a channel that is closed when the table has read on. Get it before you look at
// the rows, so that you miss no change.
func (t *Table) Changed() <-chan struct{} {
	t.mutex.RLock()
	defer t.mutex.RUnlock()
	return t.moved
}

// WaitFor waits until the table has an append of its partition. It makes no call.
func (t *Table) WaitFor(ctx context.Context, own Committed) error {
	if at := (partitionName{own.Topic, own.Partition}); at != t.at {
		return t.describe(invalid("the append went to " + at.String()))
	}
	return t.await(ctx, own.Next, nil)
}

// Done returns a channel that is closed when the table no longer follows the log.
func (t *Table) Done() <-chan struct{} { return t.done }

// Err returns nil while the table follows the log, and then the reason why it has stopped. After
// [ErrTopicReplaced] or [ErrRecordsLost], make a new table without a saved state.
func (t *Table) Err() error { return t.failure() }

// Close stops the table, and waits for its goroutine. The rows can still be read, unless the
// table has failed before. It does nothing to the table of a [Shard].
func (t *Table) Close() {
	if t.end != nil {
		t.end(ErrClosed)
		<-t.done
	}
}

func (t *Table) fail(failure *Error) {
	t.loading, t.batch = nil, nil
	t.finish(failure)
}

func (t *Table) entry(entry Entry) error {
	key := string(entry.Key)
	if entry.Key == nil || t.options.Keep != nil && !t.options.Keep(key) {
		return nil
	}
	if len(entry.Value) < chunkBytes || len(entry.Headers) > 0 {
		// A row that pinned its chunk would take more memory than BytesMax counts.
		entry.Value = bytes.Clone(entry.Value)
	}
	if t.loading == nil {
		t.batch, t.batchTop = append(t.batch, rowChange{key: key, value: entry.Value}), entry.Next
		return nil
	}
	before := t.loading.bytes
	if t.loading.set(key, entry.Value); t.loading.bytes > t.options.BytesMax {
		return tableFull(before)
	}
	return nil
}

func tableFull(bytes int64) error {
	return fmt.Errorf("%w with %d bytes; keep fewer keys, or raise BytesMax", ErrTableFull, bytes)
}

func (t *Table) batchEnd() error {
	if len(t.batch) == 0 {
		return nil
	}
	if err := t.showBatch(); err != nil {
		return err
	}
	for _, c := range t.batch {
		if t.options.OnChange != nil && (c.value != nil || c.old != nil) {
			t.options.OnChange(c.key, c.value)
		}
	}
	// A small slice serves the next batch too.
	if clear(t.batch); cap(t.batch) > 16 {
		t.batch = nil
	}
	t.batch = t.batch[:0]
	return nil
}

// showBatch changes all rows of the batch, or none.
func (t *Table) showBatch() error {
	t.mutex.Lock()
	defer t.mutex.Unlock()
	for i, c := range t.batch {
		t.batch[i].old = t.shown.set(c.key, c.value)
	}
	if t.shown.bytes <= t.options.BytesMax {
		t.shown.Position = t.batchTop
		return nil
	}
	for _, c := range slices.Backward(t.batch) {
		t.shown.set(c.key, c.old)
	}
	return tableFull(t.shown.bytes)
}

func (t *Table) reset(Reset) error {
	t.batch = nil
	t.loading = &rows{Rows: map[string][]byte{}}
	return nil
}

func (*Table) snapshotData([]byte) error {
	return fmt.Errorf("%w, which has no keys; a table needs cleanup.policy=compact", errUploaded)
}

func (t *Table) reached(position Position) error {
	if t.loading != nil {
		// The snapshot of a replica that lags can be older than the rows. Its log closes the gap. A
		// later epoch at a lower offset means that a recovery has given up the shown records.
		shown := t.shown.Position
		recovered := shown.LastEpoch != 0 && position.LastEpoch > shown.LastEpoch
		if position.Offset < shown.Offset && !recovered {
			return nil
		}
		t.swap(position)
	}
	t.mutex.Lock()
	defer t.mutex.Unlock()
	if position != t.published {
		t.shown.Position = position
		t.move(position)
	}
	return nil
}

// swap shows the rows that were loaded aside, and tells the differences.
func (t *Table) swap(position Position) {
	before := t.shown.Rows
	t.mutex.Lock()
	t.shown, t.loading = *t.loading, nil
	t.shown.Position = position
	t.mutex.Unlock()
	if t.options.OnChange == nil {
		return
	}
	for _, key := range slices.Sorted(maps.Keys(before)) {
		if t.shown.Rows[key] == nil {
			t.options.OnChange(key, nil)
		}
	}
	for key, value := range inKeyOrder(t.shown.Rows) {
		if old := before[key]; old == nil || !bytes.Equal(old, value) {
			t.options.OnChange(key, value)
		}
	}
}
