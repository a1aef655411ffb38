package peer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"time"

	"github.com/troupedb/troupe/actors/topology"
)

// protocolVersion and minProtocolVersion are the newest and the oldest peer protocol versions that this node supports.
// Two nodes use the newest version that both support.
const protocolVersion, minProtocolVersion = 1, 1

// handshakeTimeout is the time limit for each step of connection setup: dialing, authentication and the hello.
const handshakeTimeout = 2 * time.Second

// hello is the first frame on a connection. It identifies the dialing node and the intended recipient. Its layout is
// the same in all protocol versions, except that a version may append fields, which older nodes ignore.
type hello struct {
	clusterID   string
	id          string
	number      topology.MemberNumber
	incarnation uint64
	to          topology.MemberNumber
	minVersion  uint64 // oldest protocol version that the sender supports
	// toIncarnation is the intended incarnation of the recipient. A later incarnation must refuse the connection,
	// because it has neither the locks nor the requests of its predecessor.
	toIncarnation uint64
	conn          uint64 // a random number that identifies the connection; see Fence
}

func (h *hello) append(dst []byte, k frameKind) []byte {
	dst, start := beginFrame(dst, k, protocolVersion)
	dst = appendString(appendString(dst, h.clusterID), h.id)
	for _, v := range []uint64{uint64(h.number), h.incarnation, uint64(h.to), h.minVersion, h.toIncarnation, h.conn} {
		dst = binary.AppendUvarint(dst, v)
	}
	finishFrame(dst, start)
	return dst
}

func appendString(dst []byte, s string) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(s))), s...)
}

func parseHello(f *frame) (*hello, error) {
	if f.kind != kindHello && f.kind != kindReplicationHello {
		return nil, errFrame
	}
	h := &hello{}
	b, ok := f.content, true
	h.clusterID, b, ok = readString(b, ok)
	h.id, b, ok = readString(b, ok)
	var v [6]uint64
	for i := range v {
		v[i], b, ok = readUvarint(b, ok)
	}
	h.number, h.incarnation, h.to, h.minVersion, h.toIncarnation, h.conn =
		topology.MemberNumber(v[0]), v[1], topology.MemberNumber(v[2]), v[3], v[4], v[5]
	if !ok || v[0] > topology.MaxMembers || v[2] > topology.MaxMembers {
		return nil, errFrame
	}
	if f.id < minProtocolVersion || h.minVersion > protocolVersion {
		return nil, fmt.Errorf("incompatible Troupe versions: the dialing node supports peer protocol %d to %d, the "+
			"accepting node %d to %d",
			h.minVersion, f.id, minProtocolVersion, protocolVersion)
	}
	return h, nil
}

func readUvarint(b []byte, ok bool) (uint64, []byte, bool) {
	v, n := binary.Uvarint(b)
	if !ok || n <= 0 {
		return 0, nil, false
	}
	return v, b[n:], true
}

func readString(b []byte, ok bool) (string, []byte, bool) {
	n, b, ok := readUvarint(b, ok)
	if !ok || n > uint64(len(b)) {
		return "", nil, false
	}
	return string(b[:n]), b[n:], true
}

// errNotMember is returned to peers that dial this node before it has finished joining.
var errNotMember = errors.New("node has not joined a cluster yet")

// checkHello returns an error if the sender of h must not connect to this node.
func (n *Network) checkHello(h *hello) error {
	topo := n.Shards.Topology.Load()
	me := topo.LocalMember()
	if topo.ClusterID == "" || me == nil {
		return errNotMember
	}
	if h.clusterID != topo.ClusterID {
		return fmt.Errorf("cluster mismatch: the dialing node is in cluster %s, the accepting node in %s (%s)",
			h.clusterID, topo.ClusterID, topo.ClusterName)
	}
	m := topo.ByID(h.id)
	switch {
	case h.number == topo.Self:
		return errors.New("the dialing node has the same number as the accepting node")
	case h.to != topo.Self:
		return fmt.Errorf("connection is intended for node number %d, but reached node number %d", h.to, topo.Self)
	case h.toIncarnation != me.Incarnation:
		return errors.New("connection is intended for a different incarnation of the accepting node")
	case m == nil || m.Number != h.number:
		return fmt.Errorf("node %s is not a known member yet", h.id)
	case m.Incarnation != h.incarnation:
		return fmt.Errorf("incarnation does not match the one known for node %s", h.id)
	}
	return nil
}

// appendWelcome appends the response to a hello. Its content is empty on success, and otherwise the reason for the
// refusal.
func appendWelcome(dst []byte, reason error) []byte {
	dst, start := beginFrame(dst, kindWelcome, protocolVersion)
	if reason != nil {
		dst = append(dst, reason.Error()...)
	}
	finishFrame(dst, start)
	return dst
}

// sendHello sends the hello on a dialed connection and waits for the welcome.
func sendHello(c net.Conn, k frameKind, h *hello) error {
	if err := c.SetDeadline(time.Now().Add(handshakeTimeout)); err != nil {
		return err
	}
	if _, err := c.Write(h.append(nil, k)); err != nil {
		return err
	}
	var head [lengthBytes]byte
	if _, err := io.ReadFull(c, head[:]); err != nil {
		return err
	}
	size := binary.LittleEndian.Uint32(head[:])
	if size > maxHello {
		return errTooLarge
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(c, body); err != nil {
		return err
	}
	f, _, err := parseFrame(append(head[:], body...), maxHello)
	if err == nil && f.kind != kindWelcome {
		err = errFrame
	}
	if err == nil && len(f.content) > 0 {
		err = fmt.Errorf("refused: %s", f.content)
	}
	if err != nil {
		return err
	}
	return c.SetDeadline(time.Time{})
}
