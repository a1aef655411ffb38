package server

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
	"github.com/troupedb/troupe/gateway/auth"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/shard/engine"
)

// configure builds the node's runtime settings from cfg and arranges for later changes to reach sessions and shards.
// The listeners must already be open.
func (g *Gateway) configure(cfg *Config, loops int) error {
	g.Server.SetPorts(g.listeners.Addr.Port, g.listeners.ClusterModeAddr.Port, cfg.ClusterEnabled)
	g.Server.Ports.Secure.TLS, g.Server.Ports.ClusterMode.TLS = g.listeners.TLSPort != 0, g.listeners.ClusterModeTLS
	g.files = g.planFileBudget(cfg, loops)
	applier := &settingsApplier{Gateway: g, level: cfg.Level, reservedFiles: g.files.reserved()}
	clients := applier.ClientCapacity(int64(cfg.MaxClients))
	if clients < 1 {
		return fmt.Errorf("the open file limit is %d, but the node needs %d plus one per client: raise `ulimit -n`",
			openFileLimit(0), applier.reservedFiles)
	}
	if clients < int64(cfg.MaxClients) {
		cfg.Logger.Warn("maxclients reduced to fit the open file limit; raise `ulimit -n`",
			"maxclients", clients, "requested", cfg.MaxClients, "files", openFileLimit(0), "needed", int64(cfg.MaxClients)+applier.reservedFiles)
	}
	initial := map[string]string{
		"bind":                 cfg.Bind,
		"port":                 strconv.Itoa(g.listeners.Port),
		"cluster-mode-port":    strconv.Itoa(g.listeners.ClusterModeAddr.Port),
		"tcp-backlog":          strconv.Itoa(listenBacklog()),
		"io-threads":           strconv.Itoa(loops),
		"maxclients":           strconv.FormatInt(clients, 10),
		"requirepass":          cfg.RequirePass,
		"aclfile":              cfg.Users.File,
		"enable-debug-command": cfg.EnableDebug,
		"maxmemory-policy":     cfg.MaxMemoryPolicy,
		"save":                 cfg.Dump.Save,
		"dir":                  cfg.Dump.Dir,
		"dbfilename":           cmp.Or(cfg.Dump.Name, defaultDumpName),
	}
	if g.storage.dir != "" {
		initial["appendonly"] = "yes"
	}
	if cfg.Dump.Sync != "" {
		initial["appendfsync"] = cfg.Dump.Sync
	}
	if cfg.Level != nil {
		initial["loglevel"] = config.LevelName(cfg.Level.Level())
	}
	g.Server.Memory.ContainerLimit = cfg.ContainerMemory
	maps.Copy(initial, memorySettings(cfg))
	maps.Copy(initial, cfg.Settings)
	initial["tls-port"] = strconv.Itoa(g.listeners.TLSPort)
	store, err := config.New(initial, applier)
	if err != nil {
		return err
	}
	g.Server.Config = store
	if g.listeners.UsesTLS() {
		if g.certs, err = auth.NewTLSSource(applier.tls, g.log); err != nil {
			return fmt.Errorf("--%w", err)
		}
	}
	if store.Value("tls-cluster") == "yes" { // MIGRATE then uses TLS, as in Redis
		g.Node.Env.Dial = coordinator.DialTLS(func() (*tls.Config, error) { return auth.ClientTLSConfig(store.Value) })
	}
	return cfg.Users.apply(g.Server)
}

// settingsApplier applies configuration changes to a running node. It implements config.Node.
type settingsApplier struct {
	*Gateway
	tls           auth.TLSOptions
	level         *slog.LevelVar // nil if the log level cannot be changed
	reservedFiles int64          // file descriptors that are not available to clients
}

// ClientCapacity implements config.Node.
func (a *settingsApplier) ClientCapacity(n int64) int64 {
	return min(n, openFileLimit(n+a.reservedFiles)-a.reservedFiles)
}

// Apply implements settings.Machine.
func (a *settingsApplier) Apply(s *config.Snapshot) {
	g := a.Gateway
	if a.level != nil {
		a.level.Set(s.Level)
	}
	for _, setting := range s.Ineffective {
		g.log.Warn("setting has no effect", "name", setting.Name, "reason", setting.NoEffectReason)
	}
	if a.tls = s.TLS; g.certs != nil {
		g.certs.Set(s.TLS)
	}
	g.rdb.settings.Store(s.Persistence)
	g.storage.applySettings(&s.Persistence.Log)
	s.Limits.DiskFull = g.storage.store != nil && g.storage.store.Full()
	users, changed := a.loadUsers(s.Users)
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
	if threshold, l := s.Limits.Slow.SpikeMillis, &g.Server.Metrics.Latency; threshold > 0 {
		g.Node.Env.Memory.SetLatencyHook(func(all, longest time.Duration) {
			l.Record(stats.EvictionCycleEvent, all, threshold)
			l.Record(stats.EvictionDelEvent, longest, threshold)
		})
	}
	g.Server.EachShard(func(e *engine.Engine) { e.SetConfig(s.Engine) })
	g.storage.redisSync.upstream.Changed()
	g.Server.EvictClients()
	g.ticks.memory.broadcast(g, false)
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
