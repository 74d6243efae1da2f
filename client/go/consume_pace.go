package quorum

import "time"

// batchLimit sizes the batches of one grant by their time, because a stop or a rebalance repeats a
// batch that outlasts the group's timeout.
type batchLimit struct {
	records, recordsMax int
	// The time that a batch should take at most.
	target time.Duration
	// The time of the latest batch of one record. Smaller batches cannot lower such a fixed cost.
	single time.Duration
}

func (l *batchLimit) note(records int, took time.Duration) {
	if records == 1 {
		l.single = took
	}
	if took <= max(l.target, 2*l.single) {
		l.records = max(l.records, min(2*records, l.recordsMax))
	} else {
		l.records = max(records/2, 1)
	}
}
