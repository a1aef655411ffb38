package main

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
)

func TestWaitFails(t *testing.T) {
	unreplicated := startTestNode(t, &fakeCluster{st: statustest.ThreeNodeStatus()})
	protected := startTestNode(t, nil, func(c *server.Config) { c.RequirePass = "secret" })
	for _, c := range []struct {
		args, port, want string
		code             cli.ExitCode
	}{
		{"--wait", unreplicated, "cannot spare a node", 4},
		{"--wait", protected, "requires a password", 1},
		{"--wait --wait-timeout 10ms", strconv.Itoa(findPorts(t, 1)[0]), "no node is listening", 3},
		{"--wait-timeout 1s", unreplicated, "requires --wait", 1},
	} {
		out, err := runCommand(t.Context(), append(strings.Fields("cluster status "+c.args), "--port", c.port)...)
		code := cli.ExitCode(1)
		_ = errors.As(err, &code)
		if err == nil || code != c.code || !strings.Contains(fmt.Sprint(out, err), c.want) {
			t.Errorf("%s: got %v, want %v and %q:\n%s", c.args, err, c.code, c.want, out)
		}
	}
}
