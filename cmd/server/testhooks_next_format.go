//go:build testhooks

package server

import (
	"bytes"
	"compress/lzw"
	"io"
	"os"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
)

// nextFormat is installed during initialization, because tools such as `troupe restore` need it too.
var nextFormat = installNextFormat(os.Getenv("TROUPE_TEST_NEXT_FORMAT"))

// installNextFormat makes the process support the next cluster version, unless mode is empty. In the mode "pretend",
// the process claims that version but lacks its format, which shows whether a file really has that format.
func installNextFormat(mode string) *compressedOps {
	if mode == "" {
		return nil
	}
	clusterversion.SimulateNext()
	if mode == "pretend" {
		return nil
	}
	format := &compressedOps{}
	keyspace.Rehearsal = format
	return format
}

// compressedOps is the format that the simulated next cluster version adds. Like any new format, it is written only
// while that version is in force, but read at any time, because another node may learn of the version first.
type compressedOps struct{ inForce atomic.Bool }

const lzwLiteralBits = 8

func (c *compressedOps) observe(topo *topology.Topology) {
	c.inForce.Store(topo.ClusterVersion > clusterversion.Current)
}

// Encode implements keyspace.Rehearsal.
func (c *compressedOps) Encode(op []byte) []byte {
	if !c.inForce.Load() {
		return nil
	}
	var encoded bytes.Buffer
	w := lzw.NewWriter(&encoded, lzw.LSB, lzwLiteralBits)
	_, _ = w.Write(op) // A buffer cannot fail.
	_ = w.Close()
	return encoded.Bytes()
}

// Decode implements keyspace.Rehearsal.
func (*compressedOps) Decode(encoded []byte) []byte {
	op, err := io.ReadAll(lzw.NewReader(bytes.NewReader(encoded), lzw.LSB, lzwLiteralBits))
	if err != nil {
		return nil
	}
	return op
}
