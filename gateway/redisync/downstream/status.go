package downstream

import "time"

// Status holds the fields that INFO reports for a downstream server.
type Status struct {
	Host          string
	Port          int
	State         string
	ID            string        // replication ID of its stream
	Offset, Acked int64         // bytes written to the stream, and bytes acknowledged
	Lag           time.Duration // time since its last acknowledgement
}

// SyncCounts counts the full and partial synchronizations of downstream servers.
type SyncCounts struct{ Full, Resumed, ResumeFailures uint64 }

// Add counts one synchronization. resumeRequested is true if the server requested a partial resynchronization, and
// resumed is true if it got one.
func (c *SyncCounts) Add(resumed, resumeRequested bool) {
	if resumed {
		c.Resumed++
		return
	}
	c.Full++
	if resumeRequested {
		c.ResumeFailures++
	}
}
