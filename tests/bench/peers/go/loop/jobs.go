package loop

import (
	"cmp"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// A Job is a fixed amount of work, so that the driver can divide the CPU time of the whole process
// by it. tests/bench/driver/jobs.py describes the verbs and the fields.
type Job struct {
	Verb, Group                 string
	Count, Callers, Keys, Bytes int
	// That of a consumer group.
	Interval float64
}

// Progress counts the records of a Job. Its methods are for one goroutine at a time.
type Progress struct {
	Records int
	// The longest call, if the verb measures it.
	Longest time.Duration

	began, first, last time.Time
	firstRecords       int
}

// Read counts a batch of a backlog, and says whether that had the job's last record. The rate of
// such a job runs from the first batch to that one.
func (p *Progress) Read(job Job, records int) bool {
	if p.Records == 0 {
		p.first, p.firstRecords = time.Now(), records
	}
	if p.Records += records; p.Records < job.Count {
		return false
	}
	p.last = time.Now()
	return true
}

func (p *Progress) result() map[string]any {
	seconds := time.Since(p.began).Seconds()
	rate := float64(p.Records) / seconds
	if p.Records > p.firstRecords && !p.last.IsZero() {
		rate = float64(p.Records-p.firstRecords) / p.last.Sub(p.first).Seconds()
	}
	return map[string]any{"records": p.Records, "seconds": seconds, "records_per_second": rate,
		"longest_ms": p.Longest.Milliseconds()}
}

// Calls makes the job's calls from its callers. A call gets its number, and returns its records.
func (p *Progress) Calls(job Job, call func(number int) (int, error)) (failure error) {
	var next atomic.Int64
	var mutex sync.Mutex
	var running sync.WaitGroup
	for range job.Callers {
		running.Go(func() {
			for number := int(next.Add(1)); number <= job.Count; number = int(next.Add(1)) {
				records, err := call(number - 1)
				mutex.Lock()
				p.Records, failure = p.Records+records, cmp.Or(failure, err)
				mutex.Unlock()
				if err != nil {
					return
				}
			}
		})
	}
	running.Wait()
	return failure
}

// The keys are those of tests/bench/workload.h.
var keys = sync.OnceValue(func() (all [][]byte) {
	for number := range 10_000 {
		all = append(all, fmt.Appendf(nil, "k%07d", number))
	}
	return all
})

var noise = sync.OnceValue(func() []byte { return Random(2 << 20) })

// Key returns the key of a record, which the caller must not change.
func (j Job) Key(number int) []byte { return keys()[number%j.Keys] }

// Value returns a slice of shared random bytes, because a new value would cost as much as its send.
func (j Job) Value(number int) []byte {
	return noise()[number*j.Bytes%(len(noise())-j.Bytes):][:j.Bytes:j.Bytes]
}
