package server

import (
	"cmp"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/filebudget"
	"github.com/troupedb/troupe/gateway/node/memory"
	"github.com/troupedb/troupe/gateway/node/users"
	"github.com/troupedb/troupe/shard/command/acl"
)

// loadSettings builds the node's runtime settings from cfg.
func (n *Node) loadSettings(cfg *Config) error {
	n.files = filebudget.Plan(filebudget.Needs{
		Loops: cfg.Loops, Disk: n.storage.Durable(), Peers: !cfg.Cluster.Isolated,
		Console: cfg.Console.Port != 0, TLS: n.listeners.UsesTLS(),
	})
	maxClients, err := n.files.MaxClients(int64(cfg.MaxClients), n.log)
	if err != nil {
		return err
	}
	n.Settings, err = config.New(n.initialSettings(cfg, maxClients), n.files.ClientCapacity)
	return err
}

// followSettings puts the node's settings, and all later changes to them, into effect on its components.
func (n *Node) followSettings(cfg *Config) error {
	n.Settings.Subscribe(func(s *config.Snapshot) { n.applySettings(s, cfg.Level) })
	if n.Settings.Value("tls-cluster") == "yes" { // MIGRATE then uses TLS, as in Redis.
		n.Coordinator.Env.Dial = coordinator.DialTLS(cfg.Network, n.Settings.TLS().ToServer)
	}
	n.accessReset = users.NewReset(cfg.Users.ResetLabel, n.Settings)
	return cfg.Users.Apply(n.users)
}

// defaultDumpName is Redis's default name for the RDB file.
const defaultDumpName = "dump.rdb"

// initialSettings returns the startup values of the settings by name, in the syntax of CONFIG SET.
func (n *Node) initialSettings(cfg *Config, maxClients int64) map[string]string {
	initial := map[string]string{
		"bind":                 cfg.Bind,
		"port":                 strconv.Itoa(n.listeners.Port),
		"cluster-mode-port":    strconv.Itoa(n.listeners.ClusterModeAddr.Port),
		"tcp-backlog":          strconv.Itoa(listenBacklog()),
		"io-threads":           strconv.Itoa(cfg.Loops),
		"maxclients":           strconv.FormatInt(maxClients, 10),
		"requirepass":          cfg.RequirePass,
		"aclfile":              cfg.Users.File,
		"enable-debug-command": cfg.EnableDebug,
		"dir":                  cfg.Dump.Dir,
		"dbfilename":           cmp.Or(cfg.Dump.Name, defaultDumpName),
	}
	if n.storage.Durable() {
		initial["appendonly"] = "yes"
	}
	// The cluster takes every entry for the operator's choice, so defaults are left out.
	if cfg.MaxMemoryPolicy != defaultEvictionPolicy {
		initial["maxmemory-policy"] = cfg.MaxMemoryPolicy
	}
	if cfg.Dump.Save != "" {
		initial["save"] = cfg.Dump.Save
	}
	if cfg.Dump.Sync != "" {
		initial["appendfsync"] = cfg.Dump.Sync
	}
	if cfg.Level != nil {
		initial["loglevel"] = config.LevelName(cfg.Level.Level())
	}
	maps.Copy(initial, memory.InitialSettings(cfg.MaxMemory, cfg.ContainerMemory, n.log))
	maps.Copy(initial, cfg.Settings)
	initial["tls-port"] = strconv.Itoa(n.listeners.TLSPort)
	return initial
}

// adoptClusterSettings applies the cluster's settings. If the cluster defines no users, or no value for a
// catalog-only setting, the defaults apply instead of this node's startup values.
func (n *Node) adoptClusterSettings(state *cluster.Snapshot) {
	pairs := slices.Concat(config.UserSettings(acl.Stored{}), config.Defaults(config.CatalogOnly), state.Settings)
	resets := n.Settings.Value(config.AccessResets)
	var err error
	if n.cluster == nil { // A TestCatalog has no members from whose values it could choose.
		err = n.Settings.AdoptAll(pairs)
	} else {
		err = n.Settings.AdoptAsMember(pairs, state.Chosen, state.Topology.Self)
	}
	if err != nil {
		n.log.Warn("cannot apply some cluster settings on this node", "error", err)
	}
	if labels := n.Settings.Value(config.AccessResets); labels != resets && !n.Server.Loading.Active() {
		label := labels[strings.LastIndex(labels, " ")+1:]
		n.log.Warn("access reset: a node with --reset-access has replaced the default user", "label", label)
		n.audit.Record(audit.Entry{Action: "reset-access", Args: []string{label}})
	}
}

// listenBacklog returns the length of the accept queue. Go always requests the system maximum.
func listenBacklog() int {
	const fallback = 128 // Go's default if the system maximum is unknown
	text, err := os.ReadFile("/proc/sys/net/core/somaxconn")
	if err != nil {
		return fallback
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return fallback
	}
	return n
}

// Users returns the node's ACL users.
func (n *Node) Users() users.Store { return n.users }
