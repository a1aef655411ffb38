package control

import (
	"net"
	"strconv"
	"strings"
)

// minIDPrefix is the length of the shortest prefix that identifies a node by its ID.
const minIDPrefix = 4

// FindNode returns the node that an operator means by query, or nil if there is no unique match. A name or an ID takes
// precedence over a host or host:port, which takes precedence over a prefix of a name, host or ID.
func (st *ClusterStatus) FindNode(query string) *NodeStatus {
	if query == "" {
		return nil
	}
	var byName, byAddress, byPrefix []*NodeStatus
	for i := range st.Nodes {
		n := &st.Nodes[i]
		switch port := strconv.Itoa(n.ClientPort); {
		case query == n.ID, query == n.Name:
			byName = append(byName, n)
		case query == n.Host, query == net.JoinHostPort(n.Host, port), query == n.Host+":"+port:
			byAddress = append(byAddress, n)
		case abbreviates(query, n.Name), abbreviates(query, n.Host),
			len(query) >= minIDPrefix && strings.HasPrefix(n.ID, query):
			byPrefix = append(byPrefix, n)
		}
	}
	for _, found := range [][]*NodeStatus{byName, byAddress, byPrefix} {
		if len(found) == 1 {
			return found[0]
		} else if len(found) > 1 {
			break
		}
	}
	return nil
}

// abbreviates reports whether query is a prefix of name that does not end within a number. Otherwise a command for
// node1 would apply to node10 once node1 has left.
func abbreviates(query, name string) bool {
	isDigit := func(c byte) bool { return '0' <= c && c <= '9' }
	rest, ok := strings.CutPrefix(name, query)
	return ok && (rest == "" || !isDigit(rest[0]) || !isDigit(query[len(query)-1]))
}
