package server_test

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/node/config"
)

// TestSettingsCanBeUndone checks that a new client can undo an extreme value of any cluster-wide setting. A setting
// that fails this test survives restarts, so --reset-access must restore it.
func TestSettingsCanBeUndone(t *testing.T) {
	t.Parallel()
	restored := []string{"requirepass", "maxclients", "maxmemory-clients", "client-output-buffer-limit"}
	timeouts := []string{"timeout", "auth-timeout", "stall-timeout"} // One second is too short for a busy machine.
	node := servertest.Start(t, func(c *server.Config) { c.RequirePass = "secret" })
	admin := servertest.Dial(t, node)
	admin.Expect("AUTH secret", "+OK")
	for name, setting := range config.Describe() {
		if setting.PerNode || setting.Fixed || setting.Ignored != "" || slices.Contains(restored, name) {
			continue
		}
		original := node.Settings.Value(name)
		for _, value := range []string{"0", "1", "2147483647", "9223372036854775807", "yes", "no"} {
			if value == "1" && slices.Contains(timeouts, name) || admin.Do("CONFIG SET "+name+" "+value) != "+OK" {
				continue
			}
			t.Run(name+"="+value, func(t *testing.T) {
				c := servertest.Dial(t, node)
				c.Expect("AUTH secret", "+OK")
				c.SendArgs("CONFIG", "SET", name, original)
				if got := c.Read(); got != "+OK" {
					t.Error(got)
				}
			})
		}
	}
}
