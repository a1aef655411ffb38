package saga

import (
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// hasClientState reports whether shards need to know which client sent the call. See engine.Client.
func (c *Call) hasClientState() bool {
	return c.Client.Tracks || c.Client.NoLoop || c.Client.NoTouch || c.Client.HidesExpired
}

// clientOf returns the client state to send with a step. Reads made on behalf of a write command are not tracked,
// because the client caches nothing from them. The reads of a script are tracked by separate steps (see trackRead).
func (t *Tx) clientOf(s *Step) engine.Client {
	if t.Call == nil || !t.Call.hasClientState() || s.Cmd == nil {
		return engine.Client{}
	}
	client := t.Call.Client
	switch {
	case s.Key == 0:
		return engine.Client{HidesExpired: client.HidesExpired}
	case s.Each != nil:
		return engine.Client{NoTouch: client.NoTouch, HidesExpired: client.HidesExpired}
	}
	// direct means that the step is itself a command that the client queued in a transaction.
	direct := t.Cmd.Flags&command.Internal != 0 && s.Cmd.Flags&command.Internal == 0
	if t.Cmd.ACL&command.CatScripting != 0 {
		client.Tracks = t.isTrackingStep(s)
	} else if t.scripted || !direct && t.Cmd.Flags&command.ReadOnly == 0 {
		client.Tracks = false
	}
	return client
}

// isTrackingStep reports whether a script's step comes from trackRead. Such a step must run on its shard, because a
// workspace does not know about clients.
func (t *Tx) isTrackingStep(s *Step) bool {
	return t.Call.Client.Tracks && !t.scripted && s.Cmd.Name == trackingCommand
}

const trackingCommand = "~exists"

// maxTrackedPerScript limits the number of keys that a script remembers as tracked.
const maxTrackedPerScript = 1024

// trackRead makes the shards record, for client-side caching, that the client has read the keys of a command that its
// script has called. A coordinated script skips the keys that it has already tracked, to save round trips.
func (c *scriptCaller) trackRead(info *command.Info, args [][]byte, coordinated bool) {
	keys, _ := command.Keys(info, args, nil)
	exists := c.t.Find(trackingCommand)
	var steps []Step
	for _, k := range keys {
		key := args[k.Pos]
		if c.tracked[string(key)] {
			continue
		}
		steps = append(steps, Step{Cmd: exists, Args: [][]byte{engine.InternalLookup, key}, Key: 1})
		if coordinated && len(c.tracked) < maxTrackedPerScript {
			if c.tracked == nil {
				c.tracked = map[string]bool{}
			}
			c.tracked[string(key)] = true
		}
	}
	if len(steps) > 0 {
		c.t.Do(steps)
	}
}
