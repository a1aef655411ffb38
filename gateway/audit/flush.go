package audit

import (
	"strconv"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
)

// BeginFlush implements saga.Env.BeginFlush.
func (l *Log) BeginFlush(call *saga.Call) saga.FlushReporter {
	var template Entry
	if s, ok := call.Local.(*session.Session); ok {
		template.User, template.Addr = call.Sender.Name, s.Conn.Remote
	}
	return func(flushes []saga.Flush, outcomeUnknown bool) {
		for _, f := range flushes {
			e := template
			e.Action, e.OutcomeUnknown = f.Cmd.FullName, outcomeUnknown
			for _, db := range f.DBs {
				e.Args = append(e.Args, strconv.Itoa(db))
			}
			if f.Count > 1 {
				e.Count = f.Count
			}
			l.Record(e)
		}
	}
}
