package main

import "time"

// applyVersion0 replays the commands that have no version, because a logged command must keep its
// meaning. Do not copy these rules: a late release frees a later lease, and a restore sets the
// counter back.
func (l *locks) applyVersion0(c command, now time.Time) outcome {
	switch held, taken := l.Leases[c.Lock]; {
	case taken && held.Owner != c.Owner:
		return outcome{held, true}
	case c.TTL == 0:
		delete(l.Leases, c.Lock)
	case taken:
		l.Leases[c.Lock] = lease{c.Owner, held.fencingToken, now.Add(c.TTL)}
	default:
		l.LastToken++
		l.Leases[c.Lock] = lease{c.Owner, fencingToken{Token: l.LastToken}, now.Add(c.TTL)}
	}
	return outcome{lease: l.Leases[c.Lock]}
}
