package certcmd

import (
	"cmp"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/certs"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/config/conf"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

//nolint:lll // The lines of a raw string literal cannot be wrapped.
const certHelp = `Creates everything that an encrypted cluster needs: a directory for each HOST, which you pass to that node with
--tls-dir, and a directory for clients. A HOST is the IP address or DNS name of a node, or a comma-separated list
of them. A node that is advertised by name also needs its IP address. The default is this machine.

    troupe cert 10.0.0.1 10.0.0.2 db3.example.com,10.0.0.3

The first run also creates the cluster secret, which only nodes receive, and two certificate authorities: one for
nodes and one for clients, so that a client cannot impersonate a node. Every later run adds the given nodes and
clients, and renews all certificates in the directory for two years. A running node reloads its files when they change.

Renewal does not revoke the old certificates. To do that, or to change the cluster secret, rotate in three steps.
After each step, copy the directories to all nodes and clients:

    troupe cert --rotate secret --step 1  # accept the new one too
    troupe cert --rotate secret --step 2  # use the new one
    troupe cert --rotate secret --step 3  # revoke the old one

If a node has missed a step, copy the current directories to all nodes. They catch up without a restart.`

// authorityDir is the subdirectory that holds the certificate authorities.
const authorityDir = "authority"

// CertCommand returns `troupe cert`.
func CertCommand() *cobra.Command {
	var out string
	var clients []string
	var r rotation
	cmd := &cobra.Command{
		Use:   "cert [HOST]...",
		Short: "Create, renew and rotate certificates and the cluster secret",
		Long:  certHelp,
		Args:  cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, hosts []string) error {
			if err := cli.RequireLocalPath(out); err != nil {
				return fmt.Errorf("--out: %w", err)
			}
			return makeCerts(c.OutOrStdout(), out, hosts, clients, r)
		},
	}
	cmd.Flags().StringVar(&out, "out", "troupe-tls", "output `directory`")
	cmd.Flags().StringSliceVar(&clients, "client", nil, "comma-separated `names` of clients to create certificates "+
		"for; by default the first run creates one named "+cli.DefaultClientName)
	cmd.Flags().StringSliceVar(&r.names, "rotate", nil,
		"comma-separated `credentials` to replace: node-ca, client-ca or secret")
	cmd.Flags().IntVar(&r.step, "step", 0, "`step` of --rotate: 1, 2 or 3")
	return cmd
}

var hostName = regexp.MustCompile(`^(\*\.)?\w[\w.-]*$`)

// guessedCommands holds words that a user is likely to try as subcommands. As a HOST, they would renew all
// certificates.
var guessedCommands = strings.Fields("add check create generate help info init list ls new renew revoke rotate show " +
	"status verify")

// checkNames rejects names that are invalid in a certificate or whose directories would collide.
func checkNames(out string, hosts, clients []string) error {
	names := slices.Clone(clients)
	for _, list := range hosts {
		if slices.Contains(guessedCommands, list) {
			return fmt.Errorf("%q is not a command; see `troupe cert --help`. For a node with this name, add its "+
				"address, as in %[1]s,127.0.0.1", list)
		}
		names = append(names, strings.Split(list, ",")...)
	}
	for _, name := range names {
		if net.ParseIP(name) == nil && !hostName.MatchString(name) || name == authorityDir {
			return fmt.Errorf("%s: expected an IP address or a name, without a port", terminal.Quote(name))
		}
	}
	for _, list := range hosts {
		name, _, _ := strings.Cut(list, ",")
		if dir := filepath.Join(out, name); cli.PathExists(dir, cli.CertFile) && !cli.IsNodeDir(dir) {
			return fmt.Errorf("%s: a client's directory already has this name; choose another", name)
		}
	}
	for _, name := range clients {
		if cli.IsNodeDir(filepath.Join(out, name)) ||
			slices.ContainsFunc(hosts, func(h string) bool { return strings.HasPrefix(h+",", name+",") }) {
			return fmt.Errorf("--client %s: a node's directory already has this name; choose another", name)
		}
	}
	return nil
}

func makeCerts(w io.Writer, out string, hosts, clients []string, r rotation) error {
	a := authority(filepath.Join(out, authorityDir))
	firstRun := !cli.PathExists(string(a))
	if firstRun && len(clients) == 0 {
		if clients = []string{cli.DefaultClientName}; len(hosts) == 0 {
			hosts = []string{"127.0.0.1"}
		}
	}
	if err := cmp.Or(checkNames(out, hosts, clients), r.check(a)); err != nil {
		return err
	}
	holders, err := findHolders(out, hosts, clients)
	if err != nil {
		return err
	}
	if firstRun {
		err = a.create()
	} else {
		err = a.checkSecrets(holders)
	}
	if err != nil {
		return err
	}
	if err := r.apply(a); err != nil {
		return err
	}
	if err := issueAll(w, a, holders); err != nil {
		return err
	}
	printCertInstructions(w, out, hosts, clients, firstRun)
	a.printNextSteps(w)
	return nil
}

// holder is a node or a client that has a directory.
type holder struct {
	dir   string
	names []string // the names and addresses in its certificate
	node  bool
}

// findHolders returns the given nodes and clients, followed by all others that have a directory in out.
func findHolders(out string, hosts, clients []string) (holders []holder, err error) {
	for _, list := range hosts {
		names := append(strings.Split(list, ","), "localhost", "127.0.0.1", "::1")
		holders = append(holders, holder{filepath.Join(out, names[0]), names, true})
	}
	for _, name := range clients {
		holders = append(holders, holder{filepath.Join(out, name), []string{name}, false})
	}
	entries, err := os.ReadDir(out)
	if err != nil && cli.PathExists(out) {
		return nil, err
	}
	for _, e := range entries {
		dir := filepath.Join(out, e.Name())
		if _, err := os.Stat(filepath.Join(dir, cli.CAFile)); err != nil || e.Name() == authorityDir ||
			slices.ContainsFunc(holders, func(h holder) bool { return h.dir == dir }) {
			continue
		}
		h, err := readHolder(dir)
		if err != nil {
			return nil, err
		}
		holders = append(holders, h)
	}
	return holders, nil
}

// readHolder returns the owner of an existing directory. A node keeps the names that are in its certificate.
func readHolder(dir string) (holder, error) {
	h := holder{dir, []string{filepath.Base(dir)}, cli.IsNodeDir(dir)}
	if !h.node {
		return h, nil
	}
	text, _ := os.ReadFile(filepath.Join(dir, cli.CertFile))
	found := certs.Parse(text)
	if len(found) == 0 || found[0].Subject.CommonName != h.names[0] {
		return h, fmt.Errorf("%s has no certificate for %s; pass that node's names as a HOST, or move the directory "+
			"elsewhere", dir, h.names[0])
	}
	names := found[0].DNSNames
	for _, ip := range found[0].IPAddresses {
		names = append(names, ip.String())
	}
	h.names = append(h.names, slices.DeleteFunc(names, func(name string) bool { return name == h.names[0] })...)
	return h, nil
}

// issueAll writes the directories of the holders with new keys and certificates, and prints the expiry dates.
func issueAll(w io.Writer, a authority, holders []holder) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	defer table.Flush()
	files := []string{a.path(cli.CAFile), a.path(cli.ClientCAFile)}
	for _, h := range holders {
		if err := a.issue(h); err != nil {
			return err
		}
		files = append(files, filepath.Join(h.dir, cli.CertFile))
	}
	for _, name := range files {
		text, err := os.ReadFile(name)
		if err != nil {
			return err
		}
		for _, c := range certs.Parse(text) {
			fmt.Fprintf(table, "%s\texpires %s\n", name, c.NotAfter.Format(time.DateOnly))
		}
	}
	return nil
}

// writeSecret replaces a file atomically, because a running node may read it at any time.
func writeSecret(dir, name string, text []byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return conf.ReplaceFile(filepath.Join(dir, name), string(text), 0o600)
}

// printCertInstructions explains how to use the generated directories.
func printCertInstructions(w io.Writer, out string, hosts, clients []string, firstRun bool) {
	show := func(format string, args ...any) {
		fmt.Fprintf(w, "  %s\n", terminal.StyleOf(w).Bold(fmt.Sprintf(format, args...)))
	}
	quotedPath := func(names ...string) string { return terminal.Quote(filepath.Join(out, filepath.Join(names...))) }
	hosts = slices.Clone(hosts)
	for i := range hosts {
		hosts[i], _, _ = strings.Cut(hosts[i], ",")
	}
	join, node := "", "HOST"
	if firstRun && len(hosts) > 1 {
		join = fmt.Sprintf(" --join %s --bootstrap-expect %d", strings.Join(hosts, ","), len(hosts))
	}
	if len(hosts) > 0 {
		node = hosts[0]
		fmt.Fprintln(w, "Copy each node's directory to its machine and start the node there:")
	}
	for _, host := range hosts {
		show("%s --tls-dir %s --bind %s%s", terminal.Program(), quotedPath(host), host, join)
	}
	if len(hosts) > 0 {
		fmt.Fprintln(w, "Add --dir DIR to keep the node's data on disk.")
	}
	if len(hosts) > 0 && !firstRun {
		fmt.Fprintln(w, "A new node also needs --join, and must have a --dir if the other nodes do.")
	}
	for _, name := range clients {
		fmt.Fprintf(w, "Clients connect with the files in %s:\n", quotedPath(name))
		target := suggest.Target{
			Host: node, Port: server.DefaultConfig().Port, TLS: true, Files: cli.FilesIn(filepath.Join(out, name)),
		}
		show("%s", target.RedisCLI())
		show("%s", cli.WithProgramName(target.Troupe("cluster status")))
	}
	if firstRun {
		fmt.Fprintf(w, "Keep %s secret and do not copy it to the nodes. You need it to add nodes and to renew "+
			"certificates.\n", quotedPath(authorityDir))
	} else {
		fmt.Fprintln(w, "All certificates were renewed. Copy each directory to its node or client. A running node "+
			"reloads its files without a restart.")
	}
}
