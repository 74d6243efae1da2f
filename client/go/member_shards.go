package quorum

// The partitions of a member: their standbys, grants, tables and releases.

import (
	"context"
	"errors"
	"sync"
	"time"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

// slot is all that a member has of one partition.
type slot struct {
	index uint32
	// The newest shard; nil if it is neither claimed nor running.
	shard *Shard
	// Whether the shard is neither released nor lost.
	claimed bool
	standby bool
	// Nil with NoTable.
	table *Table
	feed  *feed
	// Whether the table has reached the end of the log once.
	warm bool
	// When the member has last needed the table.
	usedAt time.Time
}

func (m *member) slotOf(index uint32) *slot {
	s := m.slots[index]
	if s == nil {
		s = &slot{index: index, warm: m.options.NoTable, usedAt: time.Now()}
		m.slots[index] = s
	}
	if s.table == nil && !m.options.NoTable {
		m.openTable(s)
	}
	return s
}

func (m *member) openTable(s *slot) {
	var options TableOptions
	if m.options.Table != nil {
		options = m.options.Table(s.index)
	}
	options.Saved, options.StaleOK = TableState{Position: Position{TopicID: m.topicID}}, true
	t := newTable(m.client, partitionName{m.topic, s.index}, options)
	f := &feed{at: t.at, cursor: newCursor(From(t.published)), to: t}
	// The member has worked, so its tables wait for a new signing key too.
	f.cursor.worked = true
	f.onCurrent = sync.OnceFunc(func() {
		m.events.post(func() {
			if s.table == t {
				s.warm, m.ready = true, append(m.ready, s.index)
			}
		})
	})
	f.onEnd = func(failure *Error) {
		// The event comes first, so that the partition is not granted again with this table.
		m.events.post(func() { m.onTableEnd(s, t.describe(failure)) })
		t.fail(failure)
	}
	t.catchUpTo = func(offset int64) { m.tables.catchUpTo(f, offset) }
	s.table, s.feed = t, f
	if failure := options.check(); failure != nil {
		f.onEnd(failure)
		return
	}
	m.tables.add(f, max(0, time.Until(m.restartBackoffs[s.index].until)))
}

func (m *member) onTableEnd(s *slot, err error) {
	if m.slots[s.index] != s {
		return
	}
	s.table, s.warm = nil, false
	if s.shard != nil {
		s.shard.lose(err)
	}
	switch {
	case errors.Is(err, ErrRecordsLost):
	case errors.Is(err, ErrTableFull), errors.Is(err, errUploaded), Reason(err) == "RECORD_UNREADABLE":
		m.onFailure(s.index, err)
	default:
		m.leave(err)
		return
	}
	if s.standby && !m.leaving {
		m.openTable(s)
	}
}

// dropUnused keeps a table for one timeout, because its partition often returns: after a join, or
// as a standby after a move.
func (m *member) dropUnused(now time.Time) {
	for index, s := range m.slots {
		if s.shard != nil || s.standby {
			s.usedAt = now
		} else if now.Sub(s.usedAt) > m.timeout {
			delete(m.slots, index)
			if s.table != nil {
				m.tables.remove(s.feed)
			}
		}
	}
}

func (m *member) onStandby(change *pb.LeadResponse_Standby) {
	for _, index := range change.Remove {
		if s := m.slots[index]; s != nil {
			s.standby = false
		}
	}
	for _, index := range change.Add {
		s := m.slotOf(index)
		s.standby = true
		if s.warm {
			m.ready = append(m.ready, index)
		}
	}
}

func (m *member) onGrant(grant *pb.LeadResponse_Grant_Partition) {
	s := m.slotOf(grant.GetPartition())
	token := Token{grant.GetLeaderEpoch(), grant.GetToken()}
	if s.shard != nil && s.shard.token == token {
		return
	}
	needs := start{previous: s.shard, leased: m.leased, goal: Position{Offset: grant.GetDataEnd()},
		notBefore: m.restartBackoffs[s.index].until}
	if s.shard != nil {
		s.shard.lose(ErrLost)
	}
	if s.table != nil {
		// A table of an earlier epoch may hold records that a recovery has given up.
		if epoch := s.table.position().LastEpoch; epoch != 0 && epoch < token.Epoch {
			needs.goal.LastEpoch = token.Epoch
			s.table.catchUpTo(token.Offset + 1)
		}
	}
	b := newBuffer(m.client, m.options.Producer)
	b.budget, b.obstacles = m.budget, m.obstacles
	id := identity{grant.GetProducerId(), grant.GetProducerEpoch(), true}
	shard := &Shard{writer: newWriter(b, partitionName{m.topic, s.index}, m.topicID, id),
		table: s.table, token: token, lease: &m.leaseEnd, timeout: m.timeout, done: make(chan struct{})}
	shard.owner = &pb.TxnRequest_Owner{ProducerId: &id.id, ProducerEpoch: &id.epoch}
	shard.busy = make(busySlots, shardSlotsMax)
	shard.life, shard.end = context.WithCancelCause(m.values)
	shard.writer.onEnd, shard.writer.belongsToShard = shard.end, true
	if f := s.feed; s.table != nil {
		shard.writer.onCommit = func(records []byte, at *pb.AppendBatchResponse_Committed) {
			m.tables.offer(f, records, at)
		}
	}
	if m.leaving {
		shard.end(ErrRevoked)
	}
	s.shard, s.claimed, s.standby = shard, true, false
	m.shards.Go(func() { m.supervise(shard, needs) })
}

// claimOf returns nil unless the member claims this very grant.
func (m *member) claimOf(holding *pb.Holding) *slot {
	s := m.slots[holding.GetPartition()]
	if s == nil || !s.claimed || s.shard.token.Offset != holding.GetToken() {
		return nil
	}
	return s
}

func (m *member) onRevoke(holdings []*pb.Holding) {
	for _, holding := range holdings {
		if s := m.claimOf(holding); s != nil {
			s.shard.end(ErrRevoked)
		}
	}
}

func (m *member) onLost(holdings []*pb.Holding) {
	for _, holding := range holdings {
		if s := m.claimOf(holding); s != nil {
			s.claimed = false
			s.shard.lose(ErrLost)
		}
	}
}

// keepOnly takes the claims that a coordinator has confirmed. It names the standbys again.
func (m *member) keepOnly(claims []*pb.Holding) {
	kept := map[*slot]bool{}
	for _, holding := range claims {
		kept[m.claimOf(holding)] = true
	}
	for _, s := range m.slots {
		s.standby, s.usedAt = false, time.Now()
		if s.claimed && !kept[s] {
			s.claimed = false
			s.shard.lose(ErrLost)
		}
	}
}

func (m *member) loseAll(cause error) {
	for _, s := range m.slots {
		if s.shard != nil {
			s.shard.lose(cause)
		}
	}
}

func (m *member) claims() (claims []*pb.Holding) {
	for _, s := range m.slots {
		if s.claimed {
			claims = append(claims, s.holding())
		}
	}
	return claims
}

func (s *slot) holding() *pb.Holding {
	return &pb.Holding{
		Partition: &s.index, Token: &s.shard.token.Offset, LeaderEpoch: &s.shard.token.Epoch}
}

// report sends what has gathered since its last call, in at most two messages.
func (m *member) report() {
	ready, release := &pb.LeadRequest_Ready{}, &pb.LeadRequest_Release{}
	for _, index := range m.ready {
		if s := m.slots[index]; s != nil && s.standby && s.warm {
			ready.Partitions = append(ready.Partitions, index)
		}
	}
	for _, shard := range m.finished {
		if s := m.slots[shard.Partition()]; s != nil && s.shard == shard {
			if s.claimed {
				release.Partitions = append(release.Partitions, s.holding())
			}
			s.shard, s.claimed = nil, false
		}
	}
	m.ready, m.finished = nil, nil
	if len(ready.Partitions) > 0 {
		m.send(&pb.LeadRequest{Kind: &pb.LeadRequest_Ready_{Ready: ready}})
	}
	if len(release.Partitions) > 0 {
		m.send(&pb.LeadRequest{Kind: &pb.LeadRequest_Release_{Release: release}})
	}
}
