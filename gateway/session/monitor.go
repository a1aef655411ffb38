package session

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
)

// This file feeds commands to MONITOR clients. Administrative commands are omitted and passwords are redacted.

// runMonitored replaces run while a client is monitoring. A script is reported before the commands that it calls, and
// every other command is reported after it has run.
func (s *Session) runMonitored(info *command.Info, args [][]byte) {
	if s.tx.queue != nil && info.Flags&command.Immediate == 0 || info.Flags&command.Admin != 0 {
		s.run(info, args)
		return
	}
	redacted := argbuf.Clone(stats.Redacted(info, args)) // a shard may take ownership of large arguments
	// SkipMonitor marks scripts. Despite its name, the flag does not hide the command.
	if info.Flags&command.SkipMonitor != 0 {
		s.feedMonitors(s.DB, redacted)
		s.run(info, args)
		return
	}
	// If EXEC has paused the connection, it reports its queued commands only when it completes, so EXEC itself must be
	// reported after that. A pipelined EXEC has already reported them.
	s.run(info, args)
	if info.Spec == &execSpec && s.Conn.Paused() && s.Replies.Len() == 0 {
		s.current.pendingMonitor = redacted
		return
	}
	s.feedMonitors(s.DB, redacted)
}

func (s *Session) feedMonitors(db int, args [][]byte) { s.Server.hub.FeedMonitors(s, db, args) }

// monitorQueue sends the commands of a transaction to MONITOR clients, each with the database that it runs in.
func (s *Session) monitorQueue(queue []saga.Queued, db int) {
	for i := range queue {
		q := &queue[i]
		if n, ok := num.ParseInt(q.Args[len(q.Args)-1]); ok && q.Cmd.FullName == "select" {
			db = int(n)
		}
		if q.Cmd.Flags&command.Admin == 0 {
			s.feedMonitors(db, stats.Redacted(q.Cmd, q.Args))
		}
	}
}
