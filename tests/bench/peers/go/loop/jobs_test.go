package loop

import (
	"encoding/json"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
)

const tenCalls = `{"verb": "list", "topic": "t", "count": 10, "callers": 3}`

func TestAJobMakesEachCallOnceAndCountsItsRecords(t *testing.T) {
	var made [10]atomic.Int32
	var output strings.Builder
	work := func(_ string, job Job, p *Progress) error {
		return p.Calls(job, func(number int) (int, error) { return 7 * int(made[number].Add(1)), nil })
	}
	err := Serve(strings.NewReader(tenCalls), &output, nil, work)
	var result struct{ Records int }
	if err != nil || json.Unmarshal([]byte(output.String()), &result) != nil || result.Records != 70 {
		t.Errorf("got %q and %v", output.String(), err)
	}
}

func TestAFailedCallLeavesNoResult(t *testing.T) {
	refused := errors.New("refused")
	var output strings.Builder
	work := func(_ string, job Job, p *Progress) error {
		return p.Calls(job, func(int) (int, error) { return 0, refused })
	}
	err := Serve(strings.NewReader(tenCalls), &output, nil, work)
	if !errors.Is(err, refused) || output.Len() > 0 {
		t.Errorf("got %q and %v", output.String(), err)
	}
}
