package quorum

import (
	"errors"
	"fmt"

	pb "github.com/quorum-log/quorum/client/go/quorum/v1"
)

var (
	errOtherCluster = errors.New("the node belongs to another cluster")
	errNoMetadata   = errors.New("the node has not read its cluster's metadata yet")
)

// clusterIdentity recognizes the nodes of the cluster that has answered first. The cluster id alone
// cannot do that, because many installations keep the default one.
type clusterIdentity struct {
	known bool
	id    string
	// The random number of the cluster's bootstrap. It is 0 below format level 2.
	number uint32
	// The node id of each directory id that the cluster has named. Only used without a number.
	directories map[string]int32
}

// admit returns nil if the answer is one of this cluster, and then learns from it.
func (c *clusterIdentity) admit(answer *pb.DescribeClusterResponse) error {
	if !c.known {
		c.known, c.id, c.directories = true, answer.ClusterId, map[string]int32{}
	}
	if err := c.compare(answer); err != nil {
		return err
	}
	if c.number = answer.GetFoundingNumber(); c.number == 0 {
		for _, node := range answer.Nodes {
			if node.DirectoryId != "" {
				c.directories[node.DirectoryId] = node.NodeId
			}
		}
	}
	return nil
}

func (c *clusterIdentity) compare(answer *pb.DescribeClusterResponse) error {
	number := answer.GetFoundingNumber()
	switch {
	case answer.ClusterId != c.id:
		return fmt.Errorf("%w: its cluster id is %q, not %q", errOtherCluster, answer.ClusterId, c.id)
	case c.number != 0 && number == c.number, c.number == 0 && len(c.directories) == 0:
		return nil
	case number == 0 && len(answer.Nodes) == 0:
		return errNoMetadata
	case c.number == 0:
		for _, node := range answer.Nodes {
			if id, named := c.directories[node.DirectoryId]; named && id == node.NodeId {
				return nil
			}
		}
	}
	return fmt.Errorf("%w, which also has the id %q but was bootstrapped separately",
		errOtherCluster, c.id)
}
