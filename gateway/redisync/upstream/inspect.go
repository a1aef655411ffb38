package upstream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

// sourceInfo is the result of inspecting a source.
type sourceInfo struct {
	Source
	layout string // the slot layout of a Redis Cluster, or ""; see sourceConn.layout
	// isTroupe is set if the source is a Troupe cluster. Each of its replication streams has independent offsets, so
	// they cannot be used to measure lag.
	isTroupe bool
	// replicas lists the replicas of a source that is not a Redis Cluster.
	replicas []string
}

var errResharding = errors.New("the source is migrating slots between masters")

// inspect queries a source's version, size and topology. fallbacks lists the source's masters from an earlier
// inspection. If there are several, they are tried when the configured address does not respond.
func (d *dialer) inspect(ctx context.Context, fallbacks []string) (*sourceInfo, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the connections
	s, err := d.dial(ctx, d.url.Host)
	for i := 0; s == nil && len(fallbacks) > 1 && i < len(fallbacks); i++ {
		s, _ = d.dial(ctx, fallbacks[i])
	}
	if s == nil {
		return nil, err
	}
	info, err := s.info("all")
	if err != nil && !isErrorReply(err) { // a replication-only user may not be allowed to run INFO
		return nil, err
	}
	source := &sourceInfo{Source: Source{Address: d.url.Host}, isTroupe: info["troupe_version"] != ""}
	switch {
	case source.isTroupe && d.isOwnNode(info):
		return nil, ownNodeError(s.addr)
	case source.isTroupe:
		source.Product, source.Version = "Troupe", info["troupe_version"]
	case info["redis_mode"] == "sentinel" || info["server_mode"] == "sentinel":
		return nil, sentinelError(s.addr, info)
	case info["valkey_version"] != "": // Its redis_version is always 7.2.4.
		source.Product, source.Version = "Valkey", info["valkey_version"]
	default:
		source.Product, source.Version = "Redis", info["redis_version"]
	}
	if info["cluster_enabled"] != "1" || source.isTroupe {
		source.Masters, source.replicas = []string{s.addr}, listedReplicas(info)
		source.add(info, d.srv.Table)
		return source, nil
	}
	if source.layout, source.Masters, err = s.layout(); err != nil {
		return nil, err
	}
	for _, addr := range source.Masters {
		if s, err = d.dial(ctx, addr); err != nil {
			return nil, err
		}
		info, err = s.info("all")
		if err := cmp.Or(err, s.verifyLayout(source.layout)); err != nil {
			return nil, err
		}
		source.add(info, d.srv.Table)
	}
	return source, nil
}

// isOwnNode reports whether a reply to INFO comes from a node of this cluster. A standalone node has no cluster ID.
func (d *dialer) isOwnNode(info map[string]string) bool {
	id := d.srv.Env.Topology.Load().ClusterID
	return info["run_id"] == d.srv.RunID || id != "" && info["troupe_cluster_id"] == id
}

// ownNodeError returns the error for a source that is a node of this cluster.
func ownNodeError(addr string) error {
	return fatalError{fmt.Errorf("%s is a node of this cluster, which cannot import from itself; specify the server "+
		"that has the data", addr)}
}

// sentinelError returns the error for a source that turns out to be a Sentinel. The error lists the masters from the
// Sentinel's INFO reply.
func sentinelError(addr string, info map[string]string) error {
	var masters []string
	for i := 0; info["master"+strconv.Itoa(i)] != ""; i++ {
		master := map[string]string{}
		for field := range strings.SplitSeq(info["master"+strconv.Itoa(i)], ",") {
			name, value, _ := strings.Cut(field, "=")
			master[name] = value
		}
		masters = append(masters, fmt.Sprintf("%s at redis://%s", master["name"], nodeAddress(master["address"])))
	}
	return fatalError{fmt.Errorf("%s is a Sentinel, which has no data; import from a master instead. It monitors %s",
		addr, cmp.Or(strings.Join(masters, ", "), "no master"))}
}

// add accumulates the key count, memory usage and unsupported commands from one master's INFO reply.
func (si *sourceInfo) add(info map[string]string, table *command.Table) {
	for name, value := range info {
		var n int64
		if used, ok := strings.CutPrefix(name, "cmdstat_"); ok {
			if used, _, _ = strings.Cut(used, "|"); table.Lookup([]byte(used)) == nil {
				si.UnsupportedCommands = append(si.UnsupportedCommands, strings.ToUpper(used))
			}
		} else if _, err := fmt.Sscanf(name+" "+value, "db%d keys=%d", new(int), &n); err == nil {
			si.Keys += n
		}
	}
	used, _ := strconv.ParseInt(info["used_memory"], 10, 64)
	si.Memory += used
	slices.Sort(si.UnsupportedCommands)
	si.UnsupportedCommands = slices.Compact(si.UnsupportedCommands)
}

// info returns the fields of a section of INFO.
func (s *sourceConn) info(section string) (map[string]string, error) {
	text, err := s.do("INFO", section)
	return parseInfo(text), err
}

func parseInfo(text string) map[string]string {
	fields := map[string]string{}
	for line := range strings.Lines(text) {
		if name, value, ok := strings.Cut(strings.TrimSpace(line), ":"); ok {
			fields[name] = value
		}
	}
	return fields
}

// position is a position in a server's replication stream.
type position struct {
	id     string
	offset int64
}

// position returns the server's current replication position, and whether it is a master.
func (s *sourceConn) position() (pos position, isMaster bool, err error) {
	info, err := s.info("replication")
	if err != nil {
		return pos, false, err
	}
	return parsePosition(info)
}

// parsePosition extracts the replication position and the role from a reply to INFO.
func parsePosition(info map[string]string) (pos position, isMaster bool, err error) {
	pos.id = info["master_replid"]
	pos.offset, err = strconv.ParseInt(info["master_repl_offset"], 10, 64)
	return pos, info["role"] == "master", err
}

// layout returns the slot layout of a Redis Cluster and the addresses of its masters. The layout has one line per
// master, with the node ID followed by its slot ranges.
//
// layout returns errResharding while this server is migrating a slot. The masters' streams are not ordered relative to
// each other, so the old master's deletion of a migrated key could be applied after the new master's copy of that key.
func (s *sourceConn) layout() (layout string, masters []string, err error) {
	const id, address, firstSlots = 0, 1, 8 // columns of CLUSTER NODES
	text, err := s.do("CLUSTER", "NODES")
	if err != nil {
		return "", nil, err
	}
	for _, line := range slices.Sorted(strings.Lines(text)) {
		columns := strings.Fields(line)
		if len(columns) <= firstSlots {
			continue
		}
		// A Redis node that has never met another node does not know its own address.
		addr := cmp.Or(nodeAddress(columns[address]), s.addr)
		layout, masters = layout+columns[id]+" "+strings.Join(columns[firstSlots:], " ")+"\n", append(masters, addr)
	}
	if strings.Contains(layout, "[") || layout == "" {
		return "", nil, errResharding
	}
	return layout, masters, nil
}

// nodeAddress extracts the client address from the address column of CLUSTER NODES. It returns "" if the column has no
// host.
func nodeAddress(column string) string {
	addr, _, _ := strings.Cut(column, "@")
	if colon := strings.LastIndexByte(addr, ':'); colon > 0 {
		return net.JoinHostPort(addr[:colon], addr[colon+1:])
	}
	return ""
}

// checkMigration returns errResharding while a Redis 8 node takes part in an atomic slot migration. Two masters then
// hold the same keys, but CLUSTER NODES does not show the migration. Valkey marks such a migration in its snapshots
// instead.
func (s *sourceConn) checkMigration() error {
	text, err := s.do("CLUSTER", "INFO")
	if err != nil && !isErrorReply(err) {
		return err
	}
	info := parseInfo(text)
	for _, name := range []string{"cluster_slot_migration_active_tasks", "cluster_slot_migration_active_trim_running"} {
		if n := info[name]; n != "" && n != "0" {
			return errResharding
		}
	}
	return nil
}

// verifyLayout returns errResharding if the server reports a different layout or is migrating slots.
func (s *sourceConn) verifyLayout(layout string) error {
	if layout == "" {
		return nil
	}
	current, _, err := s.layout()
	if err == nil && current != layout {
		return errResharding
	}
	if err != nil {
		return err
	}
	return s.checkMigration()
}
