package quorum

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"runtime/debug"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
)

var (
	// ErrResultLost means that a command was applied, but reached this instance inside a snapshot.
	ErrResultLost = errors.New("the command was applied, but its result is lost")
	// ErrBadSnapshot means that the partition's snapshot is corrupt, or is not that of a [Machine].
	ErrBadSnapshot = errors.New("bad snapshot")
	// ErrWrongPolicy means that the topic's cleanup.policy does not allow the call.
	ErrWrongPolicy error = reasonError("WRONG_CLEANUP_POLICY")

	errOldSnapshot = errors.New("the snapshot is older than the state")
)

// State is the application's part of a [Machine]. Its methods run one at a time, and must not call
// the machine. A panic in one of them stops the machine.
type State interface {
	// Apply must depend only on the state and its arguments. The time comes from the leader's clock,
	// and never decreases. Reject a bad command through the result, because a panic would stop every
	// instance at every start. The result must not share memory that later commands change.
	Apply(command []byte, now time.Time) any
	// Snapshot captures the state. The returned function is called once to write the capture,
	// concurrently with later calls of Apply and Restore.
	Snapshot() func(io.Writer) error
	// Restore replaces the whole state with a snapshot. An error stops the machine. Snapshots are
	// verified before Restore.
	Restore(io.Reader) error
}

// PositionedState is a [State] that needs the log position of each command, usually as a fencing
// token. A counter in the state cannot serve as one, because a restore or a recovery sets it back.
type PositionedState interface {
	State
	// SetPosition is called just before each Apply, with the leader epoch and the offset of the
	// command. They are the same in every instance and at every replay, and rise with each command.
	SetPosition(Token)
}

// loggedCommand is a record with the leader epoch of its batch. Entry.Next lacks that in a
// snapshot.
type loggedCommand struct {
	Entry
	epoch int64
}

// MachineOptions are the options of [Client.Machine]. A field that is zero has its default.
type MachineOptions struct {
	// SnapshotBytes is the least growth of the log between two snapshots, 16 MiB by default. The log
	// must also outgrow the last snapshot, so that a large state is not written too often.
	SnapshotBytes int64
	// TempDir holds up to two snapshots while they are transferred. The default is os.TempDir().
	TempDir string
	// StaleOK lets [Machine.View] read the last state of a failed machine. That may hold half a
	// change after a panic or a failed Restore, so check [Machine.Err] afterwards.
	StaleOK bool
}

// Machine applies the commands of one partition to a [State], in the same order in every instance
// of a program. It uploads snapshots, which keep the log bounded. Only machines may write to the
// partition. A machine never skips a command, and stops instead, so watch [Machine.Done].
type Machine struct {
	tracker
	options MachineOptions
	writer  *Writer
	// Ends with the failure, before a state that has failed is unlocked.
	life context.Context
	// Identifies this instance in the keys of its commands, and as an uploader.
	name     string
	sequence atomic.Int64
	// The channel for the result of each open proposal, by the key of its record.
	proposals sync.Map
	// Has a value if a snapshot may be due.
	grown chan struct{}

	stateMutex sync.RWMutex
	state      State
	// The end of the last applied batch or snapshot, and the highest time up to there.
	applied Position
	nowMs   int64
	growth  growth

	// Only the goroutine that reads the log uses these.
	cursor *cursor
	// The records of an incomplete batch or snapshot, and the bytes of that snapshot.
	pending  []loggedCommand
	incoming *spool
}

// Machine returns when the state has every command that was acknowledged before the call. The topic
// needs cleanup.policy=snapshot, and the state must be in its initial condition. The context limits
// only this call, and the options may be nil. Close the machine when you are done.
func (c *Client) Machine(
	ctx context.Context, topic string, partition uint32, state State, options *MachineOptions,
) (*Machine, error) {
	m := &Machine{tracker: newTracker(c, "machine", partitionName{topic, partition}, Position{}),
		options: orZero(options), state: state, name: rand.Text()[:16], grown: make(chan struct{}, 1)}
	if state == nil {
		return nil, m.describe(invalid("the state is nil"))
	}
	if bad := checkNotNegative("MachineOptions.SnapshotBytes", m.options.SnapshotBytes); bad != nil {
		return nil, m.describe(bad)
	}
	m.options.SnapshotBytes = cmp.Or(m.options.SnapshotBytes, 16<<20)
	m.staleOK = m.options.StaleOK
	trial, err := newSpool(m.options.TempDir)
	if err != nil {
		return nil, m.describe(asError(err))
	}
	trial.discard()
	described, err := c.DescribeTopic(ctx, topic)
	if err != nil {
		return nil, err
	}
	if policy := cmp.Or(described.Config["cleanup.policy"], "none"); policy != "snapshot" {
		return nil, m.describe(&Error{Code: codes.FailedPrecondition, Reason: ErrWrongPolicy.Error(),
			Message: "the topic has cleanup.policy=" + policy + "; use one with cleanup.policy=snapshot"})
	}
	producer, err := c.Producer(ctx, topic, &ProducerOptions{TopicID: described.ID})
	if err != nil {
		return nil, err
	}
	m.writer, m.published.TopicID = producer.Partition(partition), described.ID
	m.life, m.end = context.WithCancelCause(c.life)
	if !c.spawn(func() { m.run(m.life, producer) }) {
		m.run(m.life, producer)
	}
	if err := m.Sync(ctx); err != nil {
		m.Close()
		return nil, err
	}
	return m, nil
}

// Propose appends a command at most once, and returns the result of its Apply in this instance. A
// command is one record, so it has the cluster's size limit, 1 MiB by default. An error matches
// exactly one of [ErrRefused] (never applied), [ErrUnknown] (perhaps applied, now or later) and
// [ErrResultLost].
func (m *Machine) Propose(ctx context.Context, command []byte) (any, error) {
	// The tail may deliver the command before the response names its offset.
	key, result := m.name+strconv.FormatInt(m.sequence.Add(1), 36), make(chan any, 1)
	m.proposals.Store(key, result)
	defer m.proposals.Delete(key)
	committed, err := m.writer.Put(ctx, key, command)
	outcome := ErrUnknown
	if err == nil {
		err = m.await(ctx, committed.Next, nil)
	} else if errors.Is(err, ErrRefused) {
		outcome = ErrRefused
	}
	switch {
	case len(result) > 0:
		return <-result, nil
	case err == nil && m.position().LastEpoch-committed.Next.LastEpoch > recoveryEpochGap:
		err = m.describe(asError(ErrRecordsLost))
	case err == nil:
		return nil, m.describe(asError(ErrResultLost))
	}
	return nil, asError(cmp.Or(m.Err(), err)).with(outcome)
}

// Sync waits until the state has every command that was acknowledged before the call, so that a
// later View is linearizable. It needs a leader. Concurrent calls share their requests to it.
func (m *Machine) Sync(ctx context.Context) error { return m.sync(ctx) }

// View calls read while no method of the state runs, and returns its error. Views may run
// concurrently, so read must not change the state. It must not call the machine either. The state
// of a failed machine is stale, so View then returns the failure without calling read, unless
// [MachineOptions.StaleOK] is set.
func (m *Machine) View(read func() error) error {
	m.stateMutex.RLock()
	defer m.stateMutex.RUnlock()
	if err := m.checkRead(m.Err()); err != nil {
		return err
	}
	return read()
}

// Done returns a channel that is closed when the machine has stopped.
func (m *Machine) Done() <-chan struct{} { return m.done }

// Err returns nil while the machine runs, and then the reason why it has stopped. After
// [ErrTopicReplaced] or [ErrRecordsLost], make a new machine with a new state. After
// [ErrBadSnapshot] or [ErrRecordsGone], restore a backup.
func (m *Machine) Err() error {
	// View notices a failure before Done is closed, so Err must too.
	if cause := context.Cause(m.life); cause != nil {
		return m.describe(asError(cause))
	}
	return nil
}

// Close stops the machine, and waits for its last call of the state. Open proposals fail.
func (m *Machine) Close() {
	m.end(ErrClosed)
	<-m.done
}

func (m *Machine) run(life context.Context, producer *Producer) {
	var uploader sync.WaitGroup
	uploader.Go(func() { m.keepSnapshots(life) })
	for life.Err() == nil {
		m.cursor = newCursor(From(m.published))
		m.cursor.delivered = m.applied
		s := &streams{client: m.client, at: m.at, cursor: m.cursor, to: m, heartbeat: time.Second}
		if failure := s.follow(life); failure.cause == errOldSnapshot {
			m.client.backOff(life, 0, failure)
		} else {
			m.end(failure)
		}
		m.dropPending()
	}
	// Each open proposal reports its own failure.
	_ = producer.Close(life)
	uploader.Wait()
	m.finish(asError(context.Cause(life)))
}

// asError does not unwrap, because an error of the application may contain one of another call.
func asError(err error) *Error {
	if failure, ok := err.(*Error); ok {
		return failure
	}
	return &Error{Code: codes.Aborted, cause: err}
}

// withState stops the machine before it unlocks a state that has failed, so that no snapshot
// captures half a change.
func (m *Machine) withState(use func() error) (err error) {
	m.stateMutex.Lock()
	defer m.stateMutex.Unlock()
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the state panicked after offset %d: %v\n%s",
				m.applied.Offset, value, debug.Stack())
		}
		if err != nil {
			m.end(err)
		}
	}()
	return use()
}

// apply restores the snapshot, unless it is nil, and applies the pending records in the same step.
func (m *Machine) apply(from *snapshot, end Position) error {
	defer m.dropPending()
	return m.withState(func() error {
		if from != nil {
			if err := m.state.Restore(from.body); err != nil {
				return fmt.Errorf("restore the snapshot at offset %d: %w", from.End, err)
			}
			m.nowMs = from.NowMs
		}
		if m.incoming != nil {
			m.growth = growth{since: end.Offset, snapshotBytes: m.incoming.size}
		}
		positioned, _ := m.state.(PositionedState)
		for _, entry := range m.pending {
			if positioned != nil {
				positioned.SetPosition(Token{entry.epoch, entry.Offset})
			}
			m.nowMs = max(m.nowMs, entry.Time.UnixMilli())
			m.growth.bytes += int64(len(entry.Value) + commandOverhead)
			result := m.state.Apply(entry.Value, time.UnixMilli(m.nowMs).UTC())
			if proposal, own := m.proposals.LoadAndDelete(string(entry.Key)); own {
				proposal.(chan any) <- result
			}
		}
		if m.applied = end; m.growth.due(m.options) && len(m.grown) == 0 {
			m.grown <- struct{}{}
		}
		return nil
	})
}

func (m *Machine) dropPending() {
	if m.incoming != nil {
		m.incoming.discard()
	}
	m.pending, m.incoming = nil, nil
}

func (m *Machine) entry(entry Entry) error {
	// A state often keeps parts of its commands, and each would pin a chunk.
	entry.Record = entry.clone()
	m.pending = append(m.pending, loggedCommand{entry, m.cursor.batchEpoch})
	return nil
}

func (m *Machine) batchEnd() error {
	end := m.cursor.delivered
	if err := m.apply(nil, end); err != nil {
		return err
	}
	return m.reached(end)
}

// A recovery from a lost majority raises the leader epoch by more than this, and no election does.
const recoveryEpochGap = 100_000_000_000_000

func (m *Machine) reset(reset Reset) (err error) {
	m.dropPending()
	switch {
	case m.published.LastEpoch > 0 &&
		m.cursor.next.LastEpoch-m.published.LastEpoch > recoveryEpochGap:
		// The log was trimmed past the recovery, so no node can check the position.
		return fmt.Errorf("%w: a recovery may have discarded applied commands", ErrRecordsLost)
	case reset.Offset <= m.published.Offset:
		// A download has moved to a replica that lags. That replica still has the log.
		return errOldSnapshot
	case !reset.Snapshot:
		return fmt.Errorf("%w: the commands below offset %d were deleted", ErrRecordsGone, reset.Offset)
	}
	m.incoming, err = newSpool(m.options.TempDir)
	return err
}

func (m *Machine) snapshotData(data []byte) error {
	if m.incoming == nil {
		return fmt.Errorf("%w: the node has not announced it", ErrBadSnapshot)
	}
	_, err := m.incoming.Write(data)
	return err
}

func (m *Machine) reached(position Position) error {
	if m.incoming != nil {
		from, err := m.incoming.verify(m.cursor.snapshotKind, position.Offset)
		if err == nil {
			err = m.apply(from, position)
		}
		if err != nil {
			return err
		}
	}
	m.mutex.Lock()
	defer m.mutex.Unlock()
	if position != m.published {
		m.move(position)
	}
	return nil
}
