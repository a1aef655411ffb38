package cli

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// localPortsToTry is how many ports after the default are searched for a node. Nodes without --port take the first free
// ones.
const localPortsToTry = 16

// FallBackToLocalNode selects another node on this machine if no flag selects one and the default port is closed. Only
// commands that change nothing may use it, because that node could belong to another cluster. For the same reason, it
// sends no password, and so finds no node that requires one.
func (n *NodeClient) FallBackToLocalNode(c *cobra.Command, _ []string) error {
	if slices.ContainsFunc([]string{"host", "port", "socket", "uri", "wait"}, c.Flags().Changed) {
		return nil
	}
	sock, err := net.DialTimeout("tcp", n.Addr(), dialTimeout)
	if err == nil {
		return sock.Close()
	}
	if !errors.Is(err, syscall.ECONNREFUSED) {
		return nil // The command reports the error when it connects.
	}
	for other := *n; other.Port < n.Port+localPortsToTry; {
		other.Port++
		if other.isOpenNode() {
			fmt.Fprintf(c.ErrOrStderr(), "No node is listening at %s; using %s instead.\n", n.Addr(), other.Addr())
			return c.Flags().Set("port", strconv.Itoa(other.Port))
		}
	}
	return nil
}

// isOpenNode reports whether a Troupe node is at n's address and gives its status without a login.
func (n *NodeClient) isOpenNode() bool {
	sock, err := n.Dial()
	if err != nil {
		return false
	}
	conn := client.NewConn(sock)
	defer conn.Close()
	v, err := conn.Do(dialTimeout, "TROUPE", "STATUS")
	return err == nil && v.Kind != client.Error
}
