package quorum

// The snapshots of a Machine. No instance is elected to upload them. Each one counts the growth of
// the log, and skips its turn if another one has uploaded meanwhile. The leader takes one upload at
// a time, so the other instances wait, and take over if the uploader dies.

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime/debug"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/grpc"
)

const (
	// The bytes that the key and the batch add to a command, roughly. Empty commands count too.
	commandOverhead = 100
	// A keepalive ping may wait behind a piece, which must therefore arrive within 15 seconds.
	uploadPieceBytes = 512 << 10
	// A new attempt writes the whole state again.
	snapshotRetryPause = 10 * time.Second
	// "QuorumM1" in ASCII.
	snapshotMagic = 0x51756f72756d4d31
)

// A snapshot is this header in big endian, the state, and the SHA-256 of both. It needs its own
// digest, because the node's digest of a restored topic covers other bytes.
type snapshotHeader struct{ Magic, End, NowMs int64 }

type snapshot struct {
	snapshotHeader
	body io.Reader
}

// spool is a temporary file with one snapshot.
type spool struct {
	file *os.File
	size int64
}

func newSpool(dir string) (*spool, error) {
	file, err := os.CreateTemp(dir, "quorum-snapshot-")
	if err != nil {
		return nil, fmt.Errorf("snapshots need a writable MachineOptions.TempDir: %w", err)
	}
	// A crash then leaves nothing behind. Windows cannot remove an open file, so discard tries again.
	_ = os.Remove(file.Name())
	return &spool{file: file}, nil
}

func (s *spool) discard() {
	_ = s.file.Close()
	_ = os.Remove(s.file.Name())
}

func (s *spool) Write(data []byte) (int, error) {
	n, err := s.file.Write(data)
	s.size += int64(n)
	return n, err
}

// fill writes a snapshot, and returns the digest of the whole file.
func (s *spool) fill(header snapshotHeader, write func(io.Writer) error) ([]byte, error) {
	hash := sha256.New()
	both := io.MultiWriter(s, hash)
	to := bufio.NewWriter(both)
	if err := cmp.Or(binary.Write(to, binary.BigEndian, header), write(to), to.Flush()); err != nil {
		return nil, err
	}
	_, err := both.Write(hash.Sum(nil))
	return hash.Sum(nil), err
}

// verify returns nil for a topic that was restored from a backup without a snapshot.
func (s *spool) verify(kind pb.SnapshotKind, end int64) (*snapshot, error) {
	restored := kind == pb.SnapshotKind_SNAPSHOT_KIND_RESTORED
	if restored && s.size == 0 {
		return nil, nil
	}
	bad := func(why string) error {
		return fmt.Errorf("%w at offset %d: %s; restore the topic from a backup",
			ErrBadSnapshot, end, why)
	}
	var header snapshotHeader
	size, hash, digest := max(0, s.size-sha256.Size), sha256.New(), make([]byte, sha256.Size)
	body := bufio.NewReader(io.NewSectionReader(s.file, 0, size))
	if _, err := io.Copy(hash, io.NewSectionReader(s.file, 0, size)); err != nil {
		return nil, err
	}
	if binary.Read(body, binary.BigEndian, &header) != nil || header.Magic != snapshotMagic {
		return nil, bad("it lacks the header of a Machine")
	}
	switch _, err := s.file.ReadAt(digest, size); {
	case err != nil:
		return nil, err
	case !bytes.Equal(digest, hash.Sum(nil)):
		return nil, bad("its SHA-256 does not match")
	case !restored && header.End != end:
		return nil, bad(fmt.Sprint("it has the state of offset ", header.End))
	}
	return &snapshot{header, body}, nil
}

// growth counts the bytes of the log since this instance last made, skipped or loaded a snapshot.
type growth struct{ since, bytes, snapshotBytes int64 }

func (g growth) due(o MachineOptions) bool {
	return g.bytes >= max(o.SnapshotBytes, g.snapshotBytes)
}

func (m *Machine) keepSnapshots(life context.Context) {
	for life.Err() == nil {
		switch err := m.snapshotIfDue(life); {
		case err == nil || life.Err() != nil:
			select {
			case <-m.grown:
			case <-life.Done():
			}
		case errors.Is(err, ErrRecordsLost), errors.Is(err, ErrTopicReplaced),
			errors.Is(err, ErrWrongPolicy):
			m.end(err)
		default:
			m.client.logger().Warn("quorum: a snapshot has failed, so the log keeps growing",
				"error", m.describe(asError(err)))
			sleep(life, snapshotRetryPause)
		}
	}
}

// snapshotTurn is the work for one due snapshot.
type snapshotTurn struct {
	growth
	// The position of the state, and the leader's last description of the log.
	at  Position
	log logEnd
}

func (m *Machine) snapshotIfDue(life context.Context) error {
	m.stateMutex.RLock()
	turn := snapshotTurn{growth: m.growth, at: m.applied}
	m.stateMutex.RUnlock()
	if !turn.due(m.options) {
		return nil
	}
	needed, err := m.needsUpload(life, &turn)
	if needed {
		err = m.saveSnapshot(life, &turn)
	}
	m.stateMutex.Lock()
	defer m.stateMutex.Unlock()
	// A snapshot that was loaded meanwhile has restarted the count.
	if err == nil && m.growth.since == turn.since {
		since := max(turn.at.Offset, turn.log.start)
		m.growth = growth{since, m.growth.bytes - turn.bytes, turn.snapshotBytes}
	}
	return err
}

// needsUpload reports whether no other instance has uploaded since the last turn.
func (m *Machine) needsUpload(life context.Context, turn *snapshotTurn) (bool, error) {
	var failure *Error
	if turn.log, failure = m.client.endOf(life, m.at, turn.at.TopicID, 0); failure != nil {
		return false, failure
	}
	return turn.log.start <= turn.since && turn.log.start < turn.at.Offset, nil
}

func (m *Machine) saveSnapshot(life context.Context, turn *snapshotTurn) (err error) {
	// The state's writer runs outside withState, so that it does not block Apply.
	defer func() {
		if value := recover(); value != nil {
			err = fmt.Errorf("the state panicked in a snapshot: %v\n%s", value, debug.Stack())
			m.end(err)
		}
	}()
	id, _, failure := m.client.initProducer(life, &pb.InitProducerRequest{Name: "machine-" + m.name,
		Topic: m.at.topic, Partition: &m.at.index, TopicId: new(turn.at.TopicID)})
	if failure != nil {
		return failure
	}
	file, err := newSpool(m.options.TempDir)
	if err != nil {
		return err
	}
	defer file.discard()
	var write func(io.Writer) error
	var nowMs int64
	if err := m.withState(func() error {
		if life.Err() != nil {
			return life.Err()
		}
		turn.growth, turn.at, nowMs, write = m.growth, m.applied, m.nowMs, m.state.Snapshot()
		return nil
	}); err != nil {
		return err
	}
	digest, err := file.fill(snapshotHeader{snapshotMagic, turn.at.Offset, nowMs}, write)
	if err != nil {
		return err
	}
	turn.snapshotBytes = file.size
	header := &pb.UploadSnapshotRequest_Header{ClusterId: m.client.clusterID, Topic: m.at.topic,
		Partition: &m.at.index, TopicId: &turn.at.TopicID, EndOffset: &turn.at.Offset,
		LastEpoch: &turn.at.LastEpoch, SizeBytes: new(uint64(file.size)), Sha256: digest,
		Producer: &pb.ProducerStamp{ProducerId: &id.id, ProducerEpoch: &id.epoch}, Timeout: attemptTime()}
	for failures := 0; ; failures++ {
		if needed, err := m.needsUpload(life, turn); !needed {
			return err
		}
		failure := m.client.upload(life, turn.log.leader, header, file)
		if failure == nil {
			return nil
		}
		waits := failure.Reason == "SNAPSHOT_SUPERSEDED" || failure.retryable()
		if !waits || !sleep(life, backoffAfter(failures, failure)) {
			return failure
		}
	}
}

// upload sends each piece as a unary call, which is a stream of one message on the wire. The first
// call and each retry carry no bytes, and only ask where the leader stands.
func (c *Client) upload(
	ctx context.Context, leader int32, header *pb.UploadSnapshotRequest_Header, from *spool,
) *Error {
	send := func(ctx context.Context, request *pb.UploadSnapshotRequest, _ ...grpc.CallOption) (
		*pb.UploadSnapshotResponse, error,
	) {
		answer := &pb.UploadSnapshotResponse{}
		err := c.connection.Invoke(ctx, pb.LogService_UploadSnapshot_FullMethodName, request, answer)
		request.Data = nil
		return answer, err
	}
	request, piece := &pb.UploadSnapshotRequest{Header: header}, make([]byte, uploadPieceBytes)
	var w routeOptions
	for {
		limited, cancel := context.WithTimeout(ctx, transferTimeout)
		answer, failure := invokeWith(limited, c, leader, &w, send, request)
		cancel()
		if failure != nil || answer.Adopted {
			return failure
		}
		n, err := from.file.ReadAt(piece, int64(answer.GetPosition()))
		if n == 0 {
			return asError(fmt.Errorf("read the snapshot at byte %d: %w", answer.GetPosition(), err))
		}
		header.Position, request.Data = answer.GetPosition(), piece[:n]
	}
}
