package system

import (
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// System is an alias that lets packages pass the actor system along without importing Proto.Actor.
type System = actor.ActorSystem

// New returns an actor system that writes warnings and errors to logger.
func New(logger *slog.Logger) *actor.ActorSystem {
	quiet := slog.New(warnHandler{logger.Handler()})
	s := actor.NewActorSystem(actor.WithLoggerFactory(func(*actor.ActorSystem) *slog.Logger { return quiet }))
	shrinkRegistry(s.ProcessRegistry)
	return s
}

// registryBuckets is the number of buckets in the registry of actors. Each consists of 32 maps with their own locks.
const registryBuckets = 4

// shrinkRegistry reduces a registry that is not in use yet to registryBuckets. Proto.Actor creates 1,024 buckets, whose
// 65,536 objects are most of what the garbage collector has to mark in a node, because keys are not on the heap.
func shrinkRegistry(registry *actor.ProcessRegistryValue) {
	buckets := registry.LocalPIDs.LocalPIDs
	registry.LocalPIDs.LocalPIDs = slices.Clone(buckets[:registryBuckets])
	for _, bucket := range buckets[registryBuckets:] {
		bucket.IterCb(func(id string, process any) { registry.Add(process.(actor.Process), id) })
	}
}

// warnHandler is a slog.Handler that drops records below warning level.
type warnHandler struct{ slog.Handler }

func (h warnHandler) Enabled(ctx context.Context, level slog.Level) bool {
	return level >= slog.LevelWarn && h.Handler.Enabled(ctx, level)
}

func (h warnHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return warnHandler{h.Handler.WithAttrs(attrs)}
}

func (h warnHandler) WithGroup(name string) slog.Handler {
	return warnHandler{h.Handler.WithGroup(name)}
}

// StopFailed is a supervisor strategy that stops a failed child instead of restarting it. The parent receives a
// Terminated message and can retry the work in a new child.
type StopFailed struct{}

// HandleFailure implements actor.SupervisorStrategy.
func (StopFailed) HandleFailure(
	_ *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, _, _ any,
) {
	supervisor.StopChildren(child)
}

// AlwaysRestart returns an option that restarts a top-level actor after every failure. Use it for actors that the node
// cannot work without. Proto.Actor's default strategy silently stops an actor that fails more than ten times in ten
// seconds, and the node would then keep its lease and its shards without serving them.
func AlwaysRestart() actor.PropsOption { return actor.WithGuardian(&alwaysRestart{}) }

// failureLogInterval limits how often one actor's failures are logged, because clients may be able to provoke them.
const failureLogInterval = time.Second

type alwaysRestart struct {
	loggedAt atomic.Pointer[time.Time]
}

// HandleFailure implements actor.SupervisorStrategy.
func (s *alwaysRestart) HandleFailure(
	system *actor.ActorSystem, supervisor actor.Supervisor, child *actor.PID, _ *actor.RestartStatistics, reason, _ any,
) {
	if last := s.loggedAt.Load(); last == nil || time.Since(*last) >= failureLogInterval {
		s.loggedAt.Store(new(time.Now()))
		system.Logger().Error("actor panicked and was restarted", "actor", child.Id, "panic", reason)
	}
	supervisor.RestartChildren(child)
}
