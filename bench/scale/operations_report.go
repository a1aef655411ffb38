package main

import (
	"encoding/json"
	"fmt"
	"os"
	"time"

	"github.com/troupedb/troupe/bench/load/report"
)

const rowFormat = "%-20v %8v %13v %8v %7v %8v %12v\n"

// The names of the table's rows.
const (
	syncRow           = "sync (third copy)"
	urgentSyncRow     = "sync (second copy)"
	moveRow           = "move"
	exportRow         = "export"
	restartRow        = "restart"
	catchUpRow        = "catch-up"
	clusterRestartRow = "cluster-restart"
	joinRow           = "join"
	drainRow          = "drain"
	restoreRow        = "restore"
	failoverRow       = "failover"
)

// printComparisons prints the comparisons whose operations have been measured.
func (r *operationsRun) printComparisons() {
	line := func(format string, args ...any) { fmt.Fprintf(r.stdout, format+"\n", args...) }
	line("")
	if m, ok := r.results[clusterRestartRow]; ok {
		line("keys copied after a clean restart of the cluster: %d of %d", m.syncedKeys, r.data.keys())
	}
	if m, ok := r.results[catchUpRow]; ok && m.sentBytes.Known() {
		sent := float64(m.sentBytes / megabyte)
		line("data sent after a node missed %d MB: %.0f MB, or %.2f ×", r.missedMegabytes, sent,
			sent/float64(r.missedMegabytes))
	}
	if _, ok := r.results[restartRow]; ok {
		line("time to load a key: %.2f µs, with %.2f µs of CPU time", r.load.micros, r.load.cpuMicros)
		if redis := r.redisLoad; redis.micros > 0 {
			line("  against Redis, with %.2f and %.2f µs: %.2f × and %.2f ×", redis.micros, redis.cpuMicros,
				r.load.micros/redis.micros, r.load.cpuMicros/redis.cpuMicros)
		}
	}
	urgent, synced := r.results[urgentSyncRow]
	for _, row := range []string{moveRow, exportRow} {
		if m, ok := r.results[row]; ok && synced {
			line("%s against a full sync: %.2f × (third copy), %.2f × (second copy)", row,
				float64(m.seconds/r.results[syncRow].seconds), float64(m.seconds/urgent.seconds))
		}
	}
	worst := ""
	for _, row := range []string{
		syncRow, urgentSyncRow, moveRow, exportRow, restartRow, catchUpRow, joinRow, drainRow, restoreRow,
	} {
		if r.results[row].longestWait > r.results[worst].longestWait {
			worst = row
		}
	}
	if worst != "" {
		line("longest wait, apart from a failover or a restart of the cluster: %v, in %s",
			r.results[worst].longestWait.Round(time.Millisecond), worst)
	}
}

// save writes the file of --out, which maps the names of the rows to their results.
func (r *operationsRun) save() error {
	rows := map[string]report.Operation{}
	for name, m := range r.results {
		rows[name] = report.Operation{Seconds: float64(m.seconds), LongestWaitSeconds: m.longestWait.Seconds()}
	}
	text, err := json.MarshalIndent(rows, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(r.out, text, 0o644)
}
