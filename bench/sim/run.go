package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/slot"
)

// The files that Run writes to Options.Dir.
const (
	FaultsFile  = "faults.txt"  // the fault schedule as it was carried out
	LogFile     = "log.txt"     // the logs of all nodes, interleaved with the fault schedule
	HistoryFile = "history.txt" // the clients' operations; missing if the cluster never started
)

const (
	// defaultFaultCount is the number of faults in a run. Several short runs find more than one long run, because each
	// has its own cluster size and latency.
	defaultFaultCount = 3
	defaultClients    = 8
	thinkTime         = 60 * time.Millisecond
	// clientTimeout exceeds the duration of a failover, so that most commands that wait for one get their reply.
	clientTimeout = 8 * time.Second
	// redialTime is how long nodes may still be reconnecting after the cluster has reported that it is healthy.
	redialTime = 1500 * time.Millisecond
)

// Options configures Run.
type Options struct {
	Scenario *Scenario
	Seed     uint64
	RunNode  RunNode
	// Splits makes a shard split before the first fault, and another as each fault begins.
	Splits bool
	Dir    string // an existing directory on the real file system, for FaultsFile, LogFile and HistoryFile
}

// Run starts a cluster, injects faults while clients use it, and checks the clients' history. It returns an error if
// the history has anomalies, the cluster does not recover, or a node panics. It must be called in a testing/synctest
// bubble. All nodes have stopped when it returns.
func Run(o Options) error {
	return simulate(o.Dir, func(j *journal) {
		c := newCluster(o, j)
		if c.startAll() {
			if err := c.runWorkload(o); err != nil {
				j.fail(err)
			}
		}
		c.stopAll()
	})
}

// startTime is the virtual time at which a simulation begins. A bubble's clock starts in 2000, which is before the
// epoch of saga IDs. They would then be mere counters, and the node that has run the most sagas would stay last in
// every lock queue.
var startTime = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// simulate calls run at startTime with a journal whose files are in dir, and returns the journal's failures.
func simulate(dir string, run func(*journal)) error {
	log, err := os.Create(filepath.Join(dir, LogFile))
	if err != nil {
		return err
	}
	defer log.Close()
	faults, err := os.Create(filepath.Join(dir, FaultsFile))
	if err != nil {
		return err
	}
	defer faults.Close()
	time.Sleep(time.Until(startTime))
	j := &journal{began: time.Now(), log: log, faults: faults}
	run(j)
	return j.err()
}

// runWorkload runs the clients and the faults, and checks the history.
func (c *cluster) runWorkload(o Options) error {
	options := history.Options{
		Seed: o.Seed, Dial: c.clients.Dial, ThinkTime: thinkTime, Timeout: clientTimeout,
		Clients: cmp.Or(c.scenario.clients, defaultClients), Workloads: c.scenario.chooseWorkloads(),
	}
	if c.scenario.hotKeys {
		options.HotTag, options.ThinkTime = hashTag, hotThinkTime
	}
	if c.scenario.contended {
		options.ThinkTime = hotThinkTime
	}
	if c.scenario.strictOrder {
		c.insist(c.running()[0], "CONFIG", "SET", "pipeline-order", "strict")
	}
	for _, m := range c.machines {
		options.Addrs = append(options.Addrs, m.addr(ClientPort))
	}
	starting, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	run, err := history.Start(starting, options)
	if err != nil {
		return fmt.Errorf("start the clients: %w", err)
	}
	var ledger *ledger
	if c.store != nil {
		ledger = c.startLedger()
		c.awaitFirstPoint()
	}
	var standby *standbyCluster
	if c.scenario.standby {
		standby = c.startStandby(o.Splits)
		defer standby.stop()
	}
	c.faultsBegan = time.Now()
	commits := c.observed.TwoPhaseCommits.Load()
	c.injectFaults(o.Splits)
	c.checkStillSparse(commits)
	if standby != nil {
		standby.faults.Wait()
	}
	if ledger != nil {
		ledger.finish()
	}
	ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	if c.journal.err() != nil {
		cancel() // Do not wait for a cluster that has already failed to recover.
	}
	h, err := run.Finish(ctx)
	c.journal.event("%d operations were done, %d not executed and %d unknown",
		h.Count(history.Done), h.Count(history.NotExecuted), h.Count(history.Unknown))
	c.checkHistory(h)
	if ledger != nil && c.journal.err() == nil {
		c.checkBackups(ledger)
	}
	switch {
	case standby == nil || c.journal.err() != nil:
	case c.scenario.newOwners:
		standby.changeOwners(ledger)
	default:
		standby.failOver()
	}
	return errors.Join(err, saveHistory(h, filepath.Join(o.Dir, HistoryFile)))
}

// injectFaults injects one fault at a time, and lets the cluster recover after each.
func (c *cluster) injectFaults(splits bool) {
	inject := anyOf(c.scenario.faults...)
	if splits {
		completeSplit(c)
		if !c.settle() {
			return
		}
		inject = splitAnd(inject)
	}
	for range cmp.Or(c.scenario.faultCount, defaultFaultCount) {
		time.Sleep(c.between(200*time.Millisecond, time.Second))
		began := time.Now()
		inject(c)
		recovered := c.journal.err() == nil && c.settle()
		if !c.scenario.staysHealthy {
			c.outages = append(c.outages, period{began, time.Now().Add(redialTime)})
		}
		if !recovered {
			return
		}
		if c.random.IntN(2) == 0 && !c.rebalance() {
			return
		}
	}
	time.Sleep(2 * time.Second) // Every workload must make progress, even if the faults have stalled the clients.
}

type period struct{ from, to time.Time }

func (c *cluster) duringOutage(op *history.Op) bool {
	return slices.ContainsFunc(c.outages, func(p period) bool {
		return !op.End.Before(p.from) && !op.Start.After(p.to)
	})
}

// checkHistory fails the run if the history has anomalies, or if the cluster reports a loss that the scenario does not
// allow.
func (c *cluster) checkHistory(h *history.History) {
	options := history.CheckOptions{
		Refusals: c.scenario.refusals, Rollbacks: c.rollbacks, Degraded: c.duringOutage,
		StrictPipelines: c.scenario.strictOrder, ClockSkew: c.clockSkew, WrongClocks: c.wrongClocks,
	}
	switch status, err := c.status(c.running()[0]); {
	case err != nil:
		c.journal.fail(fmt.Errorf("read the final status: %w", err))
	case len(status.Losses) == 0 || len(c.rollbacks) > 0 && onlyLosses(status, topology.LossPowerFailure):
	case c.scenario.MayLoseLogTails && onlyLostTails(status),
		c.scenario.restoresOldCopy && onlyLosses(status, topology.LossDamagedStore),
		c.scenario.restoresOldCopy && c.scenario.MayLoseData && hasLoss(status, topology.LossDamagedStore):
		return
	case c.scenario.MayLoseData:
		options.LostDurableShards = c.scenario.ReplicationFactor > 1 || c.scenario.Sync != ""
		options.Lost = func(key string) bool {
			s := int(slot.In(c.slots, []byte(key)))
			return slices.ContainsFunc(status.Shards, func(shard control.ShardStatus) bool {
				return shard.LostAt != 0 && shard.FirstSlot <= s && s <= shard.LastSlot
			})
		}
	default:
		c.journal.fail(fmt.Errorf("the cluster reports data loss: %+v", status.Losses))
	}
	for _, anomaly := range h.Check(options) {
		c.journal.fail(fmt.Errorf("anomaly: %v", anomaly))
	}
}

// hasLoss reports whether a loss of the given kind is reported.
func hasLoss(status *control.ClusterStatus, kind topology.LossKind) bool {
	return slices.ContainsFunc(status.Losses, func(l control.LossStatus) bool { return l.Kind == kind.String() })
}

// onlyLosses reports whether all reported losses are of the given kind.
func onlyLosses(status *control.ClusterStatus, kind topology.LossKind) bool {
	for _, loss := range status.Losses {
		if loss.Kind != kind.String() {
			return false
		}
	}
	return true
}

// onlyLostTails reports whether all reported losses come from nodes that have joined after a power failure. If such a
// node has running replicas for only some of its shards, it keeps the others, and its join also reports the promotion.
func onlyLostTails(status *control.ClusterStatus) bool {
	return !slices.ContainsFunc(status.Losses, func(loss control.LossStatus) bool {
		isPromotion := loss.Kind == topology.LossStaleReplica.String()
		return !slices.ContainsFunc(status.Losses, func(cause control.LossStatus) bool {
			return cause.Kind == topology.LossPowerFailure.String() &&
				(cause == loss || isPromotion && cause.Node == loss.Node && cause.At == loss.At)
		})
	})
}

func saveHistory(h *history.History, path string) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = h.WriteTo(f)
	return errors.Join(err, f.Close())
}
