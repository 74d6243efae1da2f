package quorum

import (
	"bytes"
	"slices"
	"time"
)

// Record is one entry of a log. Nil and empty are different in all its slices of bytes.
type Record struct {
	// Key is nil if the record has none.
	Key []byte
	// Value is nil in a tombstone, which deletes the key.
	Value   []byte
	Headers []Header
	// Time is stored in milliseconds. If it is zero, the record gets the leader's time.
	Time time.Time
}

// Header is a named value beside a record. Names may repeat, and must be UTF-8 and not empty.
type Header struct {
	Name  string
	Value []byte
}

func (r Record) clone() Record {
	r.Key, r.Value, r.Headers = bytes.Clone(r.Key), bytes.Clone(r.Value), slices.Clone(r.Headers)
	for i, h := range r.Headers {
		r.Headers[i].Value = bytes.Clone(h.Value)
	}
	return r
}
