package quorum

import (
	"errors"
	"strings"
	"testing"

	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

func TestDialRefusesInvalidAddresses(t *testing.T) {
	for _, nodes := range []string{"localhost", "", "a:1,b", "ipv4:10.0.0.1:1", "http://a:1"} {
		if _, err := Dial(nodes); err == nil || !strings.Contains(err.Error(), "HOST:PORT") {
			t.Errorf("%q: %v", nodes, err)
		}
	}
	must(Dial("a:1,[::1]:2,dns:///b:3")).Close()
}

func TestReasonComesOnlyFromNodes(t *testing.T) {
	refused, err := status.New(codes.FailedPrecondition, "a successor is in charge").WithDetails(
		&errdetails.ErrorInfo{Domain: "quorum.v1", Reason: "PRODUCER_FENCED"})
	if err != nil {
		t.Fatal(err)
	}
	if reason := Reason(refused.Err()); reason != "PRODUCER_FENCED" {
		t.Errorf("got %q", reason)
	}
	if reason := Reason(errors.New("no node")); reason != "" {
		t.Errorf("got %q", reason)
	}
}

func TestExhaustedResourcesPassOnlyWithAReason(t *testing.T) {
	exhausted := status.New(codes.ResourceExhausted, "no room")
	if IsRetryable(exhausted.Err()) {
		t.Error("a message that is too large would be asked for again")
	}
	passes := map[string]bool{"THROTTLED": true, "STORAGE_FULL": true, "INVALID_REQUEST": false}
	for reason, want := range passes {
		refused, err := exhausted.WithDetails(
			&errdetails.ErrorInfo{Domain: "quorum.v1", Reason: reason})
		if err != nil {
			t.Fatal(err)
		}
		if got := IsRetryable(refused.Err()); got != want {
			t.Errorf("IsRetryable(%s) = %t, want %t", reason, got, want)
		}
	}
}
