package health

import (
	"fmt"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/gateway/suggest"
)

// From where on somebody should look at a node.
const (
	usageThreshold    = 0.8 // of its memory, its disk, its clients
	memoryForecast    = 2 * time.Hour
	slowFactor        = 3    // the usual 99th percentile
	minSlowMillis     = 2    // milliseconds: nobody feels less
	maxSyncMillis     = 100  // milliseconds
	maxOutputBuffer   = 16e6 // bytes of one client's output
	maxKeyBytes       = 64e6 // bytes
	certExpiryWarning = 30 * 24 * time.Hour
)

// patient is one node that is judged.
type nodeStats struct {
	*stats.Node
	name string
	last stats.Values // of its last second
}

// ofNodes makes a check that reports what look finds at any of the nodes.
func perNode(check func(*nodeStats) *Finding) func(*Cluster) *Finding {
	return func(c *Cluster) (found *Finding) {
		for i := range c.Nodes {
			p := nodeStats{Node: &c.Nodes[i], name: NameOf(c.Status, topology.MemberNumber(c.Nodes[i].Number))}
			if last := p.History.Last(); last != nil {
				p.last = last.Values
			}
			found = found.merge(check(&p))
		}
		return found
	}
}

func warning(name, summary, detail string) *Finding {
	return &Finding{Name: name, Level: Warn, Summary: summary, Detail: detail}
}

// cured adds the command that helps, and what its button says.
func (f *Finding) withAction(label, action string) *Finding {
	f.ActionLabel, f.Action = label, action
	return f
}

func checkLatency(p *nodeStats) *Finding {
	v := &p.Vitals
	if v.Baseline == nil || v.Baseline.P99[1] == 0 || v.P99 < max(minSlowMillis, slowFactor*v.Baseline.P99[1]) {
		return nil
	}
	return warning("slow", p.name+" is slower than usual.",
		fmt.Sprintf("For 30 s one command in a hundred has taken %.1f ms or longer. Up to %.2f ms is usual.", v.P99, v.Baseline.P99[1])).
		withAction("Show slow commands", "SLOWLOG GET")
}

func checkClients(p *nodeStats) *Finding {
	connected, limit := int64(p.last[stats.Clients]), int64(p.Vitals.MaxClients)
	if limit == 0 || float64(connected) <= usageThreshold*float64(limit) {
		return nil
	}
	return warning("clients", fmt.Sprintf("%s has %s of at most %s clients.", p.name, FormatCount(connected), FormatCount(limit)),
		"More are refused. Look for a program that does not close its connections, or allow more.").
		withAction("Allow twice as many", fmt.Sprint("CONFIG SET maxclients ", 2*limit))
}

func checkOutputBuffers(p *nodeStats) *Finding {
	if p.Vitals.MaxOutputBuffer < maxOutputBuffer {
		return nil
	}
	return warning("unread", fmt.Sprintf("A client of %s has not read %d MB.", p.name, p.Vitals.MaxOutputBuffer/1e6),
		"That takes the node's memory. It is the client with the largest omem: let it read faster, or disconnect it.").withAction("Show clients", "CLIENT LIST")
}

func checkDiskFull(p *nodeStats) *Finding {
	if !p.Vitals.DiskFull {
		return nil
	}
	return &Finding{Name: "disk_full", Level: Critical, Summary: p.name + " refuses writes: its disk takes no more.",
		Detail: "Reads are answered. Make room on that disk, and writes go on by themselves."}
}

func checkMinReplicas(p *nodeStats) *Finding {
	if !p.Vitals.TooFewReplicas {
		return nil
	}
	return &Finding{Name: "few_copies", Level: Critical, Summary: "Writes are refused: some keys have fewer copies than min-replicas-to-write asks for.",
		Detail: "Reads are answered. That setting does not count a key's owner, so it must be less than copies, and than the number of nodes that are up."}
}

func checkDiskUsage(p *nodeStats) *Finding {
	if p.Vitals.DiskUsage <= usageThreshold || p.Vitals.DiskFull {
		return nil
	}
	return warning("disk", fmt.Sprintf("The disk of %s is %.0f %% full.", p.name, 100*p.Vitals.DiskUsage),
		"When it is full the node refuses writes. Make room there, or start another node, which takes a part of its keys.")
}

func checkSyncTime(p *nodeStats) *Finding {
	if p.Vitals.SyncMillis <= maxSyncMillis {
		return nil
	}
	return warning("slow_disk", fmt.Sprintf("The disk of %s takes %d ms to sync.", p.name, p.Vitals.SyncMillis),
		"With appendfsync always each write waits for that; otherwise a loss of power loses that much more. Look at what else uses the disk.")
}

func checkLastSave(p *nodeStats) *Finding {
	if !p.Vitals.SaveFailed {
		return nil
	}
	return warning("save_failed", "The keys could not be saved.",
		"The log says why. With save points and stop-writes-on-bgsave-error, writes are refused until a save succeeds.").withAction("Save again", "BGSAVE")
}

// snapshotNotLoaded reports a snapshot file with data that the cluster does not have. Typically the cluster was started
// on another node than the one that saved last.
func checkUnloadedSnapshot(p *nodeStats) *Finding {
	file := p.Vitals.Unloaded
	if file == nil {
		return nil
	}
	return warning("snapshot_not_loaded", p.name+" has a snapshot with data that the cluster has not loaded.",
		fmt.Sprintf("The cluster may lack keys or serve old values. The file is %s, saved at %s, and it will not be overwritten. "+
			"If you need its data, run `troupe import %s` on that machine, which replaces all keys. "+
			"Then move the file out of that directory.", file.Path, time.UnixMilli(file.Modified).UTC().Format(time.RFC3339),
			suggest.Quote(file.Path)))
}

func checkCertificate(p *nodeStats) *Finding {
	left := p.Vitals.CertExpiry - p.At
	if p.Vitals.CertExpiry == 0 || left > certExpiryWarning.Milliseconds() {
		return nil
	}
	when := "has expired"
	if left > 0 {
		when = "expires in " + FormatSeconds(left/1000)
	}
	return warning("certificate", fmt.Sprintf("The certificate of %s %s.", p.name, when),
		"Other nodes do not connect to a node whose certificate has expired. Replace the files of --tls-cert and --tls-key: no restart is needed.")
}

func checkLargeKey(p *nodeStats) *Finding {
	k := &p.Vitals.LargestKey
	if k.Bytes <= maxKeyBytes {
		return nil
	}
	f := warning("big_key", fmt.Sprintf("One key takes %s MB.", FormatCount(k.Bytes/1e6)),
		fmt.Sprintf("%q cannot be spread over nodes, and who reads all of it waits long. Split it over several keys.", k.Name))
	f.Key = k.Name
	return f
}

func checkPanics(p *nodeStats) *Finding {
	if p.Vitals.Panics == 0 {
		return nil
	}
	return warning("defect", p.name+" has met a defect of Troupe, and goes on.", "A command was answered with an error. Please report it, with the node's log.")
}
