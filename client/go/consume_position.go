package quorum

// A group's topic holds each position as the start of a TailRequest, in protobuf's JSON.

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
	"google.golang.org/protobuf/encoding/protojson"
)

// badPosition says why the stored value is no position.
type badPosition struct{ error }

var positionFields = []string{"topicId", "topic_id", "offset", "lastEpoch", "last_epoch"}

// formatPosition does not use protojson, whose spaces vary on purpose.
func formatPosition(p Position) []byte {
	text, _ := json.Marshal(struct {
		TopicID   uint64 `json:"topicId,string,omitempty"`
		Offset    int64  `json:"offset,string"`
		LastEpoch int64  `json:"lastEpoch,string,omitempty"`
	}(p))
	return text
}

func parsePosition(value []byte) (Position, error) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(value, &fields) != nil {
		return Position{}, errors.New("it is no JSON object")
	}
	// Other fields are ignored, even those that a TailRequest would refuse.
	maps.DeleteFunc(fields, func(name string, _ json.RawMessage) bool {
		return !slices.Contains(positionFields, name)
	})
	known, _ := json.Marshal(fields)
	var request pb.TailRequest
	if protojson.Unmarshal(known, &request) != nil {
		return Position{}, errors.New("topicId, offset and lastEpoch must be whole numbers")
	}
	p := Position{request.GetTopicId(), request.GetOffset(), request.GetLastEpoch()}
	if request.Start == nil {
		return Position{}, errors.New("it has no offset")
	}
	if checkPosition("", p) != nil {
		return Position{}, errors.New("offset and lastEpoch must be from 0 to 2^62 - 1")
	}
	return p, nil
}
