package quorum

import (
	"maps"
	"sync"
	"time"
)

// The other nodes learn of a topic a moment after its creation, and calls go to all nodes in turn.
// So for this time, the client does not believe a node that denies the topic.
const newTopicTime = 10 * time.Second

// newTopics holds the topics that CreateTopic has made or found, each with the end of that time.
type newTopics struct {
	mutex sync.Mutex
	until map[string]time.Time
}

func (n *newTopics) add(topic string) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	now := time.Now()
	maps.DeleteFunc(n.until, func(_ string, until time.Time) bool { return !now.Before(until) })
	n.until[topic] = now.Add(newTopicTime)
}

func (n *newTopics) remove(topic string) {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	delete(n.until, topic)
}

func (n *newTopics) has(topic string) bool {
	n.mutex.Lock()
	defer n.mutex.Unlock()
	return time.Now().Before(n.until[topic])
}

// passing reports whether a call about a topic should be repeated, if it may arrive twice.
func (c *Client) passing(failure *Error) bool {
	lacksTopic := failure.Is(ErrNotFound) && failure.Metadata["partition"] == ""
	return failure.passing() || lacksTopic && c.newTopics.has(failure.Metadata["topic"])
}
