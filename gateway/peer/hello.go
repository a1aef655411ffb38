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

// protocol is the newest version of the streams that this node speaks, and leastProtocol
// the oldest. Two nodes speak the newest that both know.
const protocolVersion, minProtocolVersion = 1, 1

// helloPatience is how long the two sides may take over their first words.
const handshakeTimeout = 2 * time.Second

// hello is the first frame of a stream: who dials, and whom it means. It stays as it is in
// all versions, which may add something at its end; what a node does not know there it
// passes over.
type hello struct {
	clusterID   string
	id          string
	number      topology.MemberNumber
	incarnation uint64
	to          topology.MemberNumber
	minVersion  uint64 // the oldest version of the streams that it speaks
	// process is the incarnation of to that is meant: the next one knows nothing of what this
	// one has promised, and must not be asked for it.
	toIncarnation uint64
}

func (h *hello) append(dst []byte, k frameKind) []byte {
	dst, start := beginFrame(dst, k, protocolVersion)
	dst = appendString(appendString(dst, h.clusterID), h.id)
	for _, v := range []uint64{uint64(h.number), h.incarnation, uint64(h.to), h.minVersion, h.toIncarnation} {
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
	var v [5]uint64
	for i := range v {
		v[i], b, ok = readUvarint(b, ok)
	}
	h.number, h.incarnation, h.to, h.minVersion, h.toIncarnation = topology.MemberNumber(v[0]), v[1], topology.MemberNumber(v[2]), v[3], v[4]
	if !ok || v[0] > topology.MaxMembers || v[2] > topology.MaxMembers {
		return nil, errFrame
	}
	if f.id < minProtocolVersion || h.minVersion > protocolVersion {
		return nil, fmt.Errorf("it speaks the versions %d to %d of the streams, this node %d to %d: their versions of troupe are too far apart",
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

// errEarly is for peers that are faster than this node, which is only becoming a member.
var errNotMember = errors.New("this node is in no cluster yet")

// admit tells why the node of h gets no stream here.
func (n *Network) checkHello(h *hello) error {
	d := n.env.Topology.Load()
	me := d.LocalMember()
	if d.ClusterID == "" || me == nil {
		return errNotMember
	}
	if h.clusterID != d.ClusterID {
		return fmt.Errorf("it belongs to the cluster %s, this node to %s (%s)", h.clusterID, d.ClusterID, d.ClusterName)
	}
	m := d.ByID(h.id)
	switch {
	case h.number == d.Self:
		return errors.New("it says that it is this node")
	case h.to != d.Self:
		return fmt.Errorf("it means node number %d, this one has the number %d", h.to, d.Self)
	case h.toIncarnation != me.Incarnation:
		return errors.New("it means another process of this node")
	case m == nil || m.Number != h.number:
		return fmt.Errorf("the node %s is no member that this node knows of yet", h.id)
	case m.Incarnation != h.incarnation:
		return fmt.Errorf("it is another process than the one that this node knows as %s", h.id)
	}
	return nil
}

// welcome answers a hello: with nothing, or why not.
func appendWelcome(dst []byte, reason error) []byte {
	dst, start := beginFrame(dst, kindWelcome, protocolVersion)
	if reason != nil {
		dst = append(dst, reason.Error()...)
	}
	finishFrame(dst, start)
	return dst
}

// greet speaks first on a connection that was dialled.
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
