package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway"
)

// maxDevNodes limits the number of nodes that `troupe dev` starts.
const maxDevNodes = 32

// perNodeFlags lists the node flags that `troupe dev` sets individually for each node. newDevCluster lists their values
// in the same order.
var perNodeFlags = []string{
	"port", "gossip-port", "actor-port", "peer-port", "join", "bootstrap-expect", "dir", "name", "cluster-mode-port",
	"console-port",
}

// devHelpFlags lists the node flags that the help of `troupe dev` shows. The others are accepted but hidden, because
// they are rarely useful on one machine.
var devHelpFlags = []string{
	"requirepass", "cluster-enabled", "enable-debug-command", "maxmemory", "maxmemory-policy", "shards",
	"replication-factor", "key-patterns", "log-level",
}

// devPorts holds the ports of the first node. The other nodes use the following ports.
type devPorts struct {
	client      int
	clusterMode int // 0 picks free ports
	console     int // 0 disables the consoles
}

// DevCommand returns `troupe dev`, which runs all nodes of a cluster as child processes.
func DevCommand() *cobra.Command {
	var nodes int
	var ports devPorts
	var dir string
	node := NodeCommand()
	cmd := &cobra.Command{
		Use:   "dev",
		Short: "Start a local development cluster in this terminal",
		Long: "Starts a multi-node cluster on this machine, with one process per node. Ctrl-C stops it.\n" +
			"Most other flags of `troupe node` are accepted too, and are passed to every node.",
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			if nodes < 1 || nodes > maxDevNodes {
				return fmt.Errorf("--nodes %d: must be between 1 and %d", nodes, maxDevNodes)
			}
			if dir == "" {
				tempDir, err := os.MkdirTemp("", "troupe-dev-")
				if err != nil {
					return err
				}
				defer os.RemoveAll(tempDir)
				dir = tempDir
			}
			if !c.Flags().Changed("cluster-mode-port") {
				ports.clusterMode = gateway.DerivedPort("cluster-mode-port", ports.client)
			}
			if !c.Flags().Changed("console-port") {
				ports.console = gateway.DerivedPort("console-port", ports.client)
			}
			d, err := newDevCluster(c, node.Flags(), nodes, ports, dir)
			if err != nil {
				return err
			}
			return d.run(c.Context())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.IntVar(&nodes, "nodes", 3, "number of nodes")
	f.IntVarP(&ports.client, "port", "p", 6379, "client `port` of the first node; the others use the following ports")
	f.IntVar(&ports.clusterMode, "cluster-mode-port", 0, "cluster-mode `port` of the first node; the others use the "+
		"following ports. The default is --port + 1200, and 0 picks free ports")
	f.IntVar(&ports.console, "console-port", 0, "`port` of the first node's web console; the others use the "+
		"following ports. The default is --port + 2742, and 0 disables the consoles")
	f.StringVar(&dir, "dir", "",
		"data `directory` for the nodes; by default a temporary directory that is deleted on exit")
	cli.SetSection(f, "Clients", "port", "cluster-mode-port")
	cli.SetSection(f, "Cluster", "nodes", "dir")
	cli.SetSection(f, "Monitoring", "console-port")
	node.Flags().VisitAll(func(flag *pflag.Flag) {
		if f.Lookup(flag.Name) == nil && !isPerNodeFlag(flag.Name) && !blocksDevAccess(flag) {
			flag.Hidden = !slices.Contains(devHelpFlags, flag.Name)
			f.AddFlag(flag)
		}
	})
	return cmd
}

// Flags that `troupe dev` passes to each node through the environment.
const (
	passwordFlag = "requirepass"
	childFlag    = "dev-child"
)

// blocksDevAccess reports whether a node flag could keep `troupe dev` from monitoring its nodes. The monitor connects
// as the default user and without TLS.
func blocksDevAccess(f *pflag.Flag) bool {
	return slices.Contains([]string{"user", "aclfile", "tls-dir", "tls-port", "unixsocket"}, f.Name)
}

func isPerNodeFlag(name string) bool {
	for _, f := range perNodeFlags {
		if f == name {
			return true
		}
	}
	return false
}

// newDevCluster prepares the child processes without starting them. nodeFlags holds the flags of `troupe node`.
func newDevCluster(
	c *cobra.Command, nodeFlags *pflag.FlagSet, nodes int, ports devPorts, dir string,
) (*devCluster, error) {
	if err := ports.check(nodes); err != nil {
		return nil, err
	}
	internalPorts, err := freePorts(4 * nodes) // three inter-node ports per node, plus a spare for --cluster-mode-port
	if err != nil {
		return nil, err
	}
	clusterModePortOf := func(i int) int {
		if ports.clusterMode == 0 {
			free, _ := strconv.Atoi(internalPorts[3*nodes+i])
			return free
		}
		return ports.clusterMode + i
	}
	program, err := os.Executable()
	if err != nil {
		return nil, fmt.Errorf("cannot locate this executable: %w", err)
	}
	var sharedArgs, secretEnv []string // flags and environment variables for every node
	nodeFlags.VisitAll(func(f *pflag.Flag) {
		switch {
		case !f.Changed || isPerNodeFlag(f.Name):
		case isSecretFlag(f.Name): // arguments are visible to all users of the machine
			secretEnv = append(secretEnv, cli.EnvName(f.Name)+"="+f.Value.String())
		default:
			sharedArgs = append(sharedArgs, "--"+f.Name+"="+f.Value.String())
		}
	})
	var join []string
	for i := range nodes {
		join = append(join, "127.0.0.1:"+internalPorts[3*i])
	}
	d := &devCluster{out: c.OutOrStdout(), consolePort: ports.console}
	if f := nodeFlags.Lookup(passwordFlag); f != nil {
		d.pass = f.Value.String()
	}
	for i := range nodes {
		name := "node-" + strconv.Itoa(i+1)
		args := []string{"node"}
		for j, value := range []string{
			strconv.Itoa(ports.client + i), internalPorts[3*i], internalPorts[3*i+1], internalPorts[3*i+2],
			strings.Join(join, ","), strconv.Itoa(nodes),
			filepath.Join(dir, name), name, strconv.Itoa(clusterModePortOf(i)), strconv.Itoa(ports.consoleOf(i)),
		} {
			if nodeFlags.Lookup(perNodeFlags[j]) != nil {
				args = append(args, "--"+perNodeFlags[j]+"="+value)
			}
		}
		cmd := exec.Command(program, append(args, sharedArgs...)...)
		cmd.Args[0] = os.Args[0] // so that the child's suggested commands use the program name that the user typed
		cmd.Env = slices.Concat(os.Environ(), secretEnv, []string{cli.EnvName(childFlag) + "=true"})
		setProcessGroup(cmd)
		d.children = append(d.children,
			&child{name: name, port: ports.client + i, clusterModePort: clusterModePortOf(i), cmd: cmd})
	}
	return d, nil
}

// check verifies that the ports of all nodes are free.
func (p devPorts) check(nodes int) error {
	err := checkPorts("port", p.client, nodes)
	if err == nil && p.clusterMode != 0 {
		err = checkPorts("cluster-mode-port", p.clusterMode, nodes)
	}
	if err == nil && p.console != 0 {
		err = checkPorts("console-port", p.console, nodes)
	}
	return err
}

// consoleOf returns the value of --console-port for node i, which counts from 0.
func (p devPorts) consoleOf(i int) int {
	if p.console == 0 {
		return 0
	}
	return p.console + i
}

// checkPorts verifies that count consecutive ports are free, before any node is started.
func checkPorts(flag string, first, count int) error {
	if first < 1 || first+count-1 > 65535 {
		return fmt.Errorf("--%s %d: needs %d consecutive ports between 1 and 65535", flag, first, count)
	}
	for port := first; port < first+count; port++ {
		l, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(port)))
		if err != nil {
			return fmt.Errorf("port %d is in use; select the first of %d consecutive free ports with --%s",
				port, count, flag)
		}
		l.Close()
	}
	return nil
}

// freePorts returns count distinct ports that are currently free.
func freePorts(count int) (ports []string, err error) {
	for range count {
		l, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("find a free port: %w", err)
		}
		defer l.Close() // keep every listener open until the function returns, so that the ports are distinct
		_, port, _ := net.SplitHostPort(l.Addr().String())
		ports = append(ports, port)
	}
	return ports, nil
}

// errStopped reports that a wait was interrupted because the user stopped the cluster.
var errStopped = errors.New("stopped")

// run starts the children and returns when they have exited.
func (d *devCluster) run(ctx context.Context) error {
	defer d.stop()
	for _, c := range d.children {
		if err := d.start(c); err != nil {
			return err
		}
	}
	switch err := d.awaitReady(ctx); {
	case errors.Is(err, errStopped):
		return nil
	case err != nil:
		return err
	}
	d.printBanner()
	return d.supervise(ctx)
}
