package gateway

import (
	"cmp"
	"crypto/tls"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/gateway/certs"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/settings"
	"github.com/troupedb/troupe/shard/engine"
)

// configure makes the node's settings from what it is started with, once its
// address is known, and sees to it that sessions and shards obey changes.
func (g *Gateway) configure(cfg *Config, loops int) error {
	g.Server.SetPorts(g.at.plain.Port, g.at.slots.Port, cfg.ClusterEnabled)
	g.Server.Ports.Secure.TLS, g.Server.Ports.Slots.TLS = g.at.TLSPort != 0, g.at.SlotsTLS
	g.files = g.planFileBudget(cfg, loops)
	machine := &machine{Gateway: g, level: cfg.Level, spare: g.files.reserved()}
	clients := machine.Clients(int64(cfg.MaxClients))
	if clients < 1 {
		return fmt.Errorf("this process may have %d files open, and needs %d and one for each client: raise `ulimit -n`",
			openFiles(0), machine.spare)
	}
	if clients < int64(cfg.MaxClients) {
		cfg.Logger.Warn("maxclients is lower than asked for, as each client takes a file: raise `ulimit -n`",
			"maxclients", clients, "asked", cfg.MaxClients, "files", openFiles(0), "needed", int64(cfg.MaxClients)+machine.spare)
	}
	start := map[string]string{
		"bind":                 cfg.Bind,
		"port":                 strconv.Itoa(g.at.Port),
		"slots-port":           strconv.Itoa(g.at.slots.Port),
		"tcp-backlog":          strconv.Itoa(backlog()),
		"io-threads":           strconv.Itoa(loops),
		"maxclients":           strconv.FormatInt(clients, 10),
		"requirepass":          cfg.RequirePass,
		"aclfile":              cfg.Users.File,
		"enable-debug-command": cfg.EnableDebug,
		"maxmemory-policy":     cfg.MaxMemoryPolicy,
		"save":                 cfg.Dump.Save,
		"dir":                  cfg.Dump.Dir,
		"dbfilename":           cmp.Or(cfg.Dump.Name, dumpName),
	}
	if g.storage.dir != "" {
		start["appendonly"] = "yes"
	}
	if cfg.Dump.Sync != "" {
		start["appendfsync"] = cfg.Dump.Sync
	}
	if cfg.Level != nil {
		start["loglevel"] = settings.LevelWord(cfg.Level.Level())
	}
	g.Server.Memory.ContainerLimit = cfg.ContainerMemory
	maps.Copy(start, memorySettings(cfg))
	maps.Copy(start, cfg.Settings)
	start["tls-port"] = strconv.Itoa(g.at.TLSPort)
	store, err := settings.New(start, machine)
	if err != nil {
		return err
	}
	g.Server.Config = store
	if g.at.TLSPort != 0 || g.at.SlotsTLS {
		if g.at.certs, err = certs.NewSource(machine.tls, g.log); err != nil {
			return fmt.Errorf("--%w", err)
		}
	}
	if store.Value("tls-cluster") == "yes" { // MIGRATE speaks TLS then, as in Redis
		g.Node.Env.Dial = coordinator.DialTLS(func() (*tls.Config, error) { return certs.Client(store.Value) })
	}
	return cfg.Users.start(g.Server)
}

// machine is a node to its settings.
type machine struct {
	*Gateway
	tls   certs.Options
	level *slog.LevelVar // nil: the log's level cannot be changed
	spare int64          // files that are not for clients
}

// Clients implements settings.Machine.
func (m *machine) Clients(n int64) int64 { return min(n, openFiles(n+m.spare)-m.spare) }

// Apply implements settings.Machine.
func (m *machine) Apply(s *settings.Snapshot) {
	g := m.Gateway
	if m.level != nil {
		m.level.Set(s.Level)
	}
	for _, setting := range s.Ineffective {
		g.log.Warn("setting has no effect", "name", setting.Name, "reason", setting.NoEffect)
	}
	if m.tls = s.TLS; g.at.certs != nil {
		g.at.certs.Set(s.TLS)
	}
	g.keeper.settings.Store(s.Saving)
	g.storage.obey(&s.Saving.Log)
	s.Limits.DiskFull = g.storage.store != nil && g.storage.store.Full()
	users, changed := m.users(s.Users)
	s.Limits.Users = users
	if old := g.Server.Limits.Load(); old != nil {
		s.Limits.FullShards = old.FullShards
	}
	if g.Server.Limits.Store(s.Limits); changed {
		g.Server.UsersChanged()
	}
	g.Server.Engine.Store(s.Engine)
	g.Node.Env.Config.Store(s.Engine)
	g.Node.Env.Memory.SetLimit(s.Engine.MaxMemory)
	g.Node.Env.Memory.SetLatencyHook(nil)
	if threshold, l := s.Limits.Slow.SpikeMillis, &g.Server.Calls.Latency; threshold > 0 {
		g.Node.Env.Memory.SetLatencyHook(func(all, longest time.Duration) {
			l.Note(session.EvictionCycleEvent, all, threshold)
			l.Note(session.EvictionDelEvent, longest, threshold)
		})
	}
	g.Server.EachShard(func(e *engine.Engine) { e.SetConfig(s.Engine) })
	g.storage.links.in.Changed()
	g.Server.EvictClients()
	g.ticks.room.tell(g, false)
}

// backlog is how many connections may wait to be accepted: Go asks for as many
// as the system allows.
func backlog() int {
	const usual = 128 // what Go takes where the system does not tell
	text, err := os.ReadFile("/proc/sys/net/core/somaxconn")
	if err != nil {
		return usual
	}
	n, err := strconv.Atoi(strings.TrimSpace(string(text)))
	if err != nil {
		return usual
	}
	return n
}
