package upstream

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/command"
)

// sourceInfo is the result of inspecting a source.
type sourceInfo struct {
	Source
	layout *clusterLayout // nil unless the source is a Redis Cluster
	// isTroupe is set if the source is a Troupe cluster. Each of its replication streams has independent offsets, so
	// they cannot be used to measure lag.
	isTroupe bool
	// replicas lists the replicas of a source that is not a Redis Cluster.
	replicas []string
}

// inspect queries a source's version, size and topology. Once the nodes of a Redis Cluster are known, it needs the
// configured address only if none of them responds.
func (d *dialer) inspect(ctx context.Context) (*sourceInfo, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // closes the connections
	if layout := d.discover(ctx); layout != nil {
		return d.inspectCluster(ctx, layout)
	}
	s, err := d.dial(ctx, d.url.Host)
	if err != nil {
		return nil, err
	}
	info, err := s.info("all")
	if isErrorReply(err) { // a replication-only user may not be allowed to run INFO
		err = s.requireStandalone()
	}
	if err != nil {
		return nil, err
	}
	isTroupe := info["troupe_version"] != ""
	switch {
	case isTroupe && d.isOwnNode(info):
		return nil, ownNodeError(s.addr)
	case !isTroupe && (info["redis_mode"] == "sentinel" || info["server_mode"] == "sentinel"):
		return nil, sentinelError(s.addr, info)
	case !isTroupe && info["cluster_enabled"] == "1":
		layout, err := d.readLayout(s, "")
		if err != nil {
			return nil, err
		}
		return d.inspectCluster(ctx, layout)
	}
	source := &sourceInfo{Source: Source{Address: d.url.Host}, isTroupe: isTroupe, replicas: listedReplicas(info)}
	source.add(s.addr, info, d.srv.Table)
	return source, source.checkReplay(s, info, d.settings)
}

// inspectCluster inspects each master of a Redis Cluster. The connections stay open until ctx is done.
func (d *dialer) inspectCluster(ctx context.Context, layout *clusterLayout) (*sourceInfo, error) {
	source := &sourceInfo{Source: Source{Address: d.url.Host}, layout: layout}
	for i, master := range layout.masters {
		s, err := d.dial(ctx, master.addr)
		if err != nil {
			return nil, fmt.Errorf("cannot connect to the master that the source announces as %s: %w",
				cmp.Or(master.addr, master.id), err)
		}
		info, err := s.info("all")
		if err := cmp.Or(err, d.verifyLayout(s, layout, i)); err != nil {
			return nil, err
		}
		source.add(master.addr, info, d.srv.Table)
		if err := source.checkReplay(s, info, d.settings); err != nil {
			return nil, err
		}
	}
	return source, nil
}

// requireStandalone returns an error if a server that refuses INFO belongs to a Redis Cluster, because the import would
// miss the other masters. No ACL rule can forbid HELLO, and servers that are too old for it have no ACLs.
func (s *sourceConn) requireStandalone() error {
	hello, err := s.query("HELLO", "2")
	isCluster := string(replyFields(hello)["mode"].Text) == "cluster"
	if isErrorReply(err) {
		_, err = s.do("CLUSTER", "INFO")
		isCluster = err == nil
	}
	switch {
	case isCluster:
		return fmt.Errorf("%s is a node of a Redis Cluster, but refuses INFO; the import needs INFO, CLUSTER INFO, "+
			"CLUSTER NODES and CLUSTER SLOTS to follow all masters", s.addr)
	case isErrorReply(err):
		return nil
	}
	return err
}

// isOwnNode reports whether a reply to INFO comes from a node of this cluster.
func (d *dialer) isOwnNode(info map[string]string) bool {
	id := d.srv.Topology.Load().ClusterID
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

// add adds a master, with the version, key count, memory usage and unsupported commands from its INFO reply.
func (si *sourceInfo) add(addr string, info map[string]string, table *command.Table) {
	si.Masters = append(si.Masters, addr)
	switch {
	case si.isTroupe:
		si.Product, si.Version = "Troupe", info["troupe_version"]
	case info["valkey_version"] != "": // Its redis_version is always 7.2.4.
		si.Product, si.Version = "Valkey", info["valkey_version"]
	default:
		si.Product, si.Version = "Redis", info["redis_version"]
	}
	for name, value := range info {
		var n int64
		if used, ok := strings.CutPrefix(name, "cmdstat_"); ok {
			used, _, _ = strings.Cut(used, "|")
			isInternal := internalSearchCommand.MatchString(used)
			if !isInternal && table.Lookup([]byte(used)) == nil {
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

// nodeAddress extracts the client address from the address column of CLUSTER NODES. It returns "" if the column has no
// host.
func nodeAddress(column string) string {
	addr, _, _ := strings.Cut(column, "@")
	if colon := strings.LastIndexByte(addr, ':'); colon > 0 {
		return net.JoinHostPort(addr[:colon], addr[colon+1:])
	}
	return ""
}

// internalSearchCommand matches the commands that only the search module or a master sends.
var internalSearchCommand = regexp.MustCompile(`(?i)^(_FT\.|FT\._)`)
