package stats

import "github.com/troupedb/troupe/shard/argbuf"

// SizeLimits holds the settings of a log of large requests or of large replies.
type SizeLimits struct {
	Bytes   int64 // commandlog-*-larger-than; a negative value disables the log
	Entries int64 // commandlog-large-*-max-len
}

// ExceededBy reports whether a request or reply of the given size in bytes belongs in the log.
func (l *SizeLimits) ExceededBy(size int) bool {
	return int64(size) > l.Bytes && l.Bytes >= 0 && l.Entries > 0
}

// LogLarge adds a command to log, which is m.LargeRequests or m.LargeReplies. It copies args, which come from
// AppendLoggedArgs.
func (m *CommandMetrics) LogLarge(
	log *CommandLog, limits *SizeLimits, client SlowClient, size int, args argbuf.Packed,
) {
	c := LoggedCommand{Began: m.clock.Now().UnixMicro(), Bytes: int64(size), Args: args}
	c.ID, c.Client, c.Name = client.SlowLogOrigin()
	log.add(c, limits.Entries)
}
