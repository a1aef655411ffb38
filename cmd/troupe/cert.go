package main

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/nodeauth"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/suggest"
)

//nolint:lll // The lines of a raw string literal cannot be wrapped.
const certHelp = `Creates everything that an encrypted cluster needs: a directory for each HOST, which you pass to that node with
--tls-dir, and a directory for clients. A HOST is the IP address or DNS name of a node, or a comma-separated list
of them. A node that is advertised by name also needs its IP address. The default is this machine.

    troupe cert 10.0.0.1 10.0.0.2 db3.example.com,10.0.0.3

The first run also creates the cluster secret, which only nodes receive, and two certificate authorities: one for
nodes and one for clients, so that a client cannot impersonate a node. Later runs reuse them to add nodes or clients
and to renew certificates, which are valid for two years. A running node reloads changed certificates automatically.`

// Names of the files in a directory created by `troupe cert`.
const (
	caFile       = "ca.pem"         // the CA for nodes
	clientCAFile = "clients-ca.pem" // the CA for clients
	certFile     = "cert.pem"
	keyFile      = "key.pem"

	authorityDir      = "authority"
	defaultClientName = "client"
)

func certCommand() *cobra.Command {
	var out string
	var clients []string
	cmd := &cobra.Command{
		Use:   "cert [HOST]...",
		Short: "Create certificates and keys for an encrypted cluster",
		Long:  certHelp,
		Args:  cobra.ArbitraryArgs,
		RunE: func(c *cobra.Command, hosts []string) error {
			if err := requireLocalPath(out); err != nil {
				return fmt.Errorf("--out: %w", err)
			}
			if len(hosts)+len(clients) == 0 {
				hosts = []string{"127.0.0.1"}
			}
			return makeCerts(c.OutOrStdout(), out, hosts, clients)
		},
	}
	cmd.Flags().StringVar(&out, "out", "troupe-tls", "output `directory`")
	cmd.Flags().StringSliceVar(&clients, "client", nil, "comma-separated `names` of clients to create certificates "+
		"for; by default the first run creates one named "+defaultClientName)
	return cmd
}

var hostName = regexp.MustCompile(`^(\*\.)?\w[\w.-]*$`)

// checkNames rejects names that are invalid in a certificate or whose directories would collide.
func checkNames(out string, hosts, clients []string) error {
	for name := range strings.SplitSeq(strings.Join(slices.Concat(hosts, clients), ","), ",") {
		if net.ParseIP(name) == nil && !hostName.MatchString(name) || name == authorityDir {
			return fmt.Errorf("%s: expected an IP address or a name, without a port", terminal.Quote(name))
		}
	}
	for _, name := range clients {
		_, err := os.Stat(filepath.Join(out, name, nodeauth.FileName))
		if err == nil || slices.ContainsFunc(hosts, func(h string) bool { return strings.HasPrefix(h+",", name+",") }) {
			return fmt.Errorf("--client %s: a node's directory already has this name; choose another", name)
		}
	}
	return nil
}

func makeCerts(w io.Writer, out string, hosts, clients []string) error {
	_, err := os.Stat(filepath.Join(out, authorityDir))
	firstRun := errors.Is(err, fs.ErrNotExist)
	if firstRun && len(clients) == 0 {
		clients = []string{defaultClientName}
	}
	if err := checkNames(out, hosts, clients); err != nil {
		return err
	}
	a, err := openAuthority(out, firstRun)
	if err != nil {
		return err
	}
	var hostDirs []string
	for _, list := range hosts {
		names := strings.Split(list, ",")
		hostDirs = append(hostDirs, names[0])
		extraFiles := map[string][]byte{caFile: a.nodes.Cert, clientCAFile: a.clients.Cert, nodeauth.FileName: a.secret}
		if err := issue(out, a.nodes, append(names, "localhost", "127.0.0.1", "::1"), extraFiles); err != nil {
			return err
		}
	}
	for _, name := range clients {
		if err := issue(out, a.clients, []string{name}, map[string][]byte{caFile: a.nodes.Cert}); err != nil {
			return err
		}
	}
	printCertInstructions(w, out, hostDirs, clients, firstRun)
	return nil
}

// authority holds a cluster's certificate authorities and its cluster secret.
type authority struct {
	nodes, clients transport.KeyPair
	secret         []byte
}

// openAuthority loads the authority from the output directory. If create is set, it generates and saves a new authority
// instead, unless the directory already holds certificates from an earlier one.
func openAuthority(out string, create bool) (a authority, err error) {
	dir := filepath.Join(out, authorityDir)
	files := map[string]*[]byte{
		caFile: &a.nodes.Cert, "ca-key.pem": &a.nodes.Key, clientCAFile: &a.clients.Cert,
		"clients-ca-key.pem": &a.clients.Key, nodeauth.FileName: &a.secret,
	}
	if !create {
		for name, contents := range files {
			if *contents, err = os.ReadFile(filepath.Join(dir, name)); err != nil {
				break
			}
		}
		return a, err
	}
	if existing, _ := filepath.Glob(filepath.Join(out, "*", caFile)); len(existing) > 0 {
		return a, fmt.Errorf("%s is missing; restore it, or use a different --out for a new cluster", dir)
	}
	a.secret = []byte(nodeauth.Generate() + "\n")
	if a.nodes, err = transport.NewAuthority("Troupe nodes"); err == nil {
		a.clients, err = transport.NewAuthority("Troupe clients")
	}
	for name, text := range files {
		if err == nil {
			err = writeSecret(dir, name, *text)
		}
	}
	return a, err
}

// issue creates a certificate that is valid for all of the names. It writes the certificate, its key and the given
// files to a subdirectory of the output directory, which is named after the first name.
func issue(out string, signer transport.KeyPair, names []string, files map[string][]byte) error {
	pair, err := transport.NewCertificate(signer, names...)
	files[certFile], files[keyFile] = pair.Cert, pair.Key
	for name, text := range files {
		if err == nil {
			err = writeSecret(filepath.Join(out, names[0]), name, text)
		}
	}
	return err
}

func writeSecret(dir, name string, text []byte) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(dir, name), text, 0o600)
}

// printCertInstructions explains how to use the generated directories.
func printCertInstructions(w io.Writer, out string, hosts, clients []string, firstRun bool) {
	show := func(format string, args ...any) {
		fmt.Fprintf(w, "  %s\n", terminal.StyleOf(w).Bold(fmt.Sprintf(format, args...)))
	}
	quotedPath := func(names ...string) string { return terminal.Quote(filepath.Join(out, filepath.Join(names...))) }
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
		fmt.Fprintln(w, "A new node also needs --join. A running node reloads its files without a restart.")
	}
	for _, name := range clients {
		fmt.Fprintf(w, "Clients connect with the files in %s:\n", quotedPath(name))
		target := suggest.Target{
			Host: node, Port: server.DefaultConfig().Port, TLS: true, Files: filesIn(filepath.Join(out, name)),
		}
		show("%s", target.RedisCLI())
		show("%s", withProgramName(target.Troupe("cluster status")))
	}
	if firstRun {
		fmt.Fprintf(w, "Keep %s secret and do not copy it to the nodes. You need it to add nodes and to renew "+
			"certificates.\n", quotedPath(authorityDir))
	}
}
