package session

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
)

// What clients in MONITOR see of others. Administration is nobody's business, and no password is shown.

// runSeen is run while somebody monitors. A script is shown before what it calls, all else behind what it has done.
func (s *Session) runMonitored(info *command.Info, args [][]byte) {
	if s.tx.queue != nil && info.Flags&command.Immediate == 0 || info.Flags&command.Admin != 0 {
		s.run(info, args)
		return
	}
	shown := argbuf.Clone(redacted(info, args)) // a shard may take over large words
	if info.Flags&command.SkipMonitor != 0 {
		s.feedMonitors(s.DB, shown)
		s.run(info, args)
		return
	}
	if s.run(info, args); info.Spec == &execSpec && s.Conn.Paused() && s.Replies.len() == 0 { // the commands of one in flight were shown
		s.router.pendingMonitor = shown
		return
	}
	s.feedMonitors(s.DB, shown)
}

func (s *Session) feedMonitors(db int, args [][]byte) { s.Server.Hub.FeedMonitors(s, db, args) }

// showQueue shows the commands of a transaction, each with the database that it is for.
func (s *Session) monitorQueue(queue []saga.Queued, db int) {
	for i := range queue {
		q := &queue[i]
		if n, ok := num.ParseInt(q.Args[len(q.Args)-1]); ok && q.Cmd.FullName == "select" {
			db = int(n)
		}
		if q.Cmd.Flags&command.Admin == 0 {
			s.feedMonitors(db, redacted(q.Cmd, q.Args))
		}
	}
}
