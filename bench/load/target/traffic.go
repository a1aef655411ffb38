package target

import "net/netip"

// Traffic is an amount of TCP traffic, summed over both directions.
type Traffic struct {
	Packets int64 // segments, including those that only acknowledge
	Bytes   int64 // payload, without TCP and IP headers
}

// Sub returns the traffic between an earlier reading and t.
func (t Traffic) Sub(earlier Traffic) Traffic {
	return Traffic{Packets: t.Packets - earlier.Packets, Bytes: t.Bytes - earlier.Bytes}
}

// tcpSocket is one end of a TCP connection, with the kernel's counters of what that end has sent.
type tcpSocket struct {
	id            uint64 // never reused for another socket
	local, remote netip.AddrPort
	packets       uint32 // wraps around
	bytes         uint64
}

// trafficMeter counts the traffic on all connections to a set of listening addresses on this machine. It reads the
// counters of each socket, so the traffic of other programs does not affect it.
//
// The kernel discards the counters of a closed socket. The meter keeps what it has already seen, but it misses whatever
// a connection sends between the last reading and its end.
type trafficMeter struct {
	listeners map[netip.AddrPort]bool
	last      map[uint64]tcpSocket // the latest counters of every socket that was counted, by ID
	total     Traffic
}

func newTrafficMeter() *trafficMeter {
	return &trafficMeter{listeners: map[netip.AddrPort]bool{}, last: map[uint64]tcpSocket{}}
}

// read returns the total traffic so far.
func (m *trafficMeter) read() (Traffic, error) {
	sockets, err := tcpSockets()
	if err != nil {
		return Traffic{}, err
	}
	m.add(sockets)
	return m.total, nil
}

// add counts what the sockets have sent since they were last seen.
func (m *trafficMeter) add(sockets []tcpSocket) {
	for _, s := range sockets {
		if m.listeners[s.local] || m.listeners[s.remote] {
			last := m.last[s.id]
			m.total.Packets += int64(s.packets - last.packets)
			m.total.Bytes += int64(s.bytes - last.bytes)
			m.last[s.id] = s
		}
	}
}
