package loop

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestATargetIsOpenedOnceForAllItsLoads(t *testing.T) {
	const order = `{"topic": "t", "partitions": 1, "outstanding": 1, "rate": 1000, "length": 0.003}`
	var output strings.Builder
	var opened []Target
	err := Serve(strings.NewReader(order+order), &output, func(target Target) []Write {
		opened = append(opened, target)
		return []Write{func(int) error { time.Sleep(time.Millisecond); return nil }}
	}, nil)
	if err != nil || len(opened) != 1 || opened[0] != (Target{Topic: "t", Partitions: 1}) {
		t.Fatalf("opened %v: %v", opened, err)
	}
	var last Result
	lines := strings.Fields(output.String())
	if json.Unmarshal([]byte(lines[5]), &last) != nil || last.Calls != 3 || last.Min < 1 {
		t.Errorf("got %q", lines)
	}
}
