package clustercmd

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/diagnostics"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/version"
)

// maxDiagnosedAtOnce is the number of nodes from which `troupe diagnose` collects concurrently. Each takes a connection
// to the node that was asked.
const maxDiagnosedAtOnce = 8

// DiagnoseCommand returns `troupe diagnose`.
func DiagnoseCommand() *cobra.Command {
	d := &diagnosis{}
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "diagnose [FILE]",
		Short: "Collect an archive for a bug report",
		Long: "Collects the cluster's status, and each node's version, INFO, settings, recent log, metrics and " +
			"profiles, into the tar.gz archive FILE. The default is troupe-diagnostics-TIME.tar.gz, and - means " +
			"standard output. The archive has node names, addresses and paths, but no secrets, keys, values or " +
			"command arguments.\n\n" +
			"Whatever cannot be collected is listed with the reason, and is not an error. Profiles need permission " +
			"to run CONFIG SET.",
		Example: "  troupe diagnose\n  kubectl exec troupe-0 -- troupe diagnose - > diagnostics.tar.gz",
		Args:    cobra.MaximumNArgs(1),
		PreRunE: d.node.FallBackToLocalNode,
		RunE: func(c *cobra.Command, args []string) error {
			d.began = time.Now()
			if len(args) == 0 {
				return d.run(c, d.name()+".tar.gz")
			}
			if err := cli.RequireFileName(args[0], ".tar.gz"); err != nil {
				return err
			}
			if err := confirmer.ConfirmReplace(c, args[0]); err != nil {
				return err
			}
			return d.run(c, args[0])
		},
	}
	cmd.Flags().DurationVar(&d.cpuProfile, "cpu-profile", 5*time.Second, fmt.Sprintf(
		"`duration` of each node's CPU profile, in whole seconds up to %v; 0 takes none", diagnostics.MaxCPUProfile))
	confirmer.AddFlag(cmd, nil)
	d.node.AddFlags(cmd.Flags())
	return cmd
}

// diagnosis holds the options of `troupe diagnose`.
type diagnosis struct {
	node       cli.NodeClient // never connected; each request uses a copy
	cpuProfile time.Duration
	began      time.Time
}

// name returns the name of the archive's top directory.
func (d *diagnosis) name() string { return d.began.UTC().Format("troupe-diagnostics-20060102-150405") }

func (d *diagnosis) run(c *cobra.Command, path string) (err error) {
	if d.cpuProfile < 0 || d.cpuProfile > diagnostics.MaxCPUProfile || d.cpuProfile%time.Second != 0 {
		return fmt.Errorf("--cpu-profile %v: expected whole seconds from 0s to %v", d.cpuProfile,
			diagnostics.MaxCPUProfile)
	}
	var summary string
	write := func(file *os.File) (err error) {
		summary, err = d.writeArchive(c.Context(), file)
		return err
	}
	out := c.OutOrStdout()
	switch {
	case path != "-":
		err = cli.ReplaceFile(path, write)
	case terminal.IsTerminal(out):
		return errors.New("standard output is a terminal; redirect it to a file, and run kubectl exec without -t")
	default: // The archive bypasses out, which rewrites the commands that it finds in its input.
		out, path, err = c.ErrOrStderr(), "standard output", write(os.Stdout)
	}
	if err != nil {
		return err
	}
	_, err = fmt.Fprintf(out, "%sWrote the archive to %s.\n", summary, path)
	return err
}

// collection is what was collected about the cluster or about one node.
type collection struct {
	dir     string // the directory in the archive, with a final slash, or "" for the top directory
	files   []archivedFile
	missing []string // a line for each reason why files are missing
	// nodes lists the nodes from which to collect next. Only the cluster's collection has it.
	nodes []diagnosedNode
	err   error // the reason why not even a connection or a reply was obtained
}

type archivedFile struct {
	name    string
	content []byte
}

// diagnosedNode identifies a node. Its number is 0 if it is the node that was asked.
type diagnosedNode struct {
	number    topology.MemberNumber
	name, dir string
	advice    string // how to collect from the node if the cluster cannot reach it
}

// writeArchive writes the archive, and returns the summary that it contains. It fails if nothing could be collected.
func (d *diagnosis) writeArchive(ctx context.Context, w io.Writer) (summary string, err error) {
	compressed := gzip.NewWriter(w)
	archive := tar.NewWriter(compressed)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan collection)
	go d.collect(ctx, results)

	var missing []string
	var firstErr error
	files, nodes, responded := 0, 0, 0
	for received := 0; received <= nodes; received++ { // The cluster's collection comes first, and then each node's.
		var f collection
		select {
		case f = <-results:
		case <-ctx.Done():
			return "", ctx.Err()
		}
		for _, file := range f.files {
			if err := d.add(archive, f.dir+file.name, file.content); err != nil {
				return "", err
			}
		}
		if f.dir != "" && f.err == nil {
			responded++
		}
		files, nodes, firstErr = files+len(f.files), nodes+len(f.nodes), cmp.Or(firstErr, f.err)
		missing = append(missing, f.missing...)
	}
	if files == 0 && firstErr != nil {
		return "", firstErr
	}
	summary = fmt.Sprintf("Collected from %d of %s.\n", responded, cli.Plural(nodes, "node"))
	slices.Sort(missing)
	for _, line := range missing {
		summary += "Missing " + stats.Printable(line) + ".\n"
	}
	err = d.add(archive, "summary.txt", []byte("Written by "+version.Line()+".\n"+summary))
	return summary, cmp.Or(err, archive.Close(), compressed.Close())
}

func (d *diagnosis) add(archive *tar.Writer, name string, content []byte) error {
	header := &tar.Header{
		Name: d.name() + "/" + name, Size: int64(len(content)), Mode: 0o644, ModTime: d.began.Truncate(time.Second),
	}
	if err := archive.WriteHeader(header); err != nil {
		return err
	}
	_, err := archive.Write(content)
	return err
}

// collect sends the collection about the cluster to results, and then one about each of its nodes, until ctx is done.
func (d *diagnosis) collect(ctx context.Context, results chan<- collection) {
	send := func(f collection) {
		select {
		case results <- f:
		case <-ctx.Done():
		}
	}
	cluster := d.collectCluster()
	send(cluster)
	slots := make(chan struct{}, maxDiagnosedAtOnce)
	for _, n := range cluster.nodes {
		select {
		case slots <- struct{}{}:
		case <-ctx.Done():
			return
		}
		go func() {
			send(d.collectNode(n))
			<-slots
		}()
	}
}

// unsafeInPath matches the characters of a node's name that are replaced in the name of its directory.
var unsafeInPath = regexp.MustCompile(`[^\w.-]`)

// nodeDir returns a node's directory in the archive. The number keeps it unique.
func nodeDir(number topology.MemberNumber, name string) string {
	return fmt.Sprintf("nodes/%d-%s/", number, unsafeInPath.ReplaceAllString(name, "_"))
}

// collectCluster returns the cluster's status and its nodes. Without a status, only the node that was asked is known.
func (d *diagnosis) collectCluster() (f collection) {
	node := d.node
	defer node.Close()
	if f.err = node.Connect(); f.err != nil {
		return f
	}
	asked := diagnosedNode{name: node.Addr(), dir: nodeDir(0, node.Addr())}
	st, err := node.Status()
	if err != nil {
		f.nodes, f.err = []diagnosedNode{asked}, err
		f.missing = []string{fmt.Sprintf("the cluster's status, and all nodes but %s: %v", asked.name, err)}
		return f
	}
	if st.Node(st.Self) == nil { // The node has not joined yet.
		f.nodes = append(f.nodes, asked)
	}
	for i := range st.Nodes {
		f.nodes = append(f.nodes, diagnosedNodeOf(st, &st.Nodes[i]))
	}
	now := time.Now()
	reports, statsErr := fetchStats(&node, now)
	diagnostics.RedactStatus(st, reports)
	f.addJSON("status.json", st, nil)
	f.addJSON("stats.json", reports, statsErr)
	var text bytes.Buffer
	view := statusView{out: &text, listShards: true, allNodes: true}
	err = view.render(&text, st, reports, statsErr, now)
	f.add("status.txt", text.Bytes(), err)
	return f
}

func diagnosedNodeOf(st *control.ClusterStatus, m *control.NodeStatus) diagnosedNode {
	n := diagnosedNode{name: nodeName(m), dir: nodeDir(m.Number, nodeName(m))}
	if m.Number != st.Self {
		n.number = m.Number
		n.advice = fmt.Sprintf(". If it is running, repeat this command with --host %s --port %d", m.Host, m.ClientPort)
	}
	return n
}

// add adds a file, or records that it is missing if err is not nil.
func (f *collection) add(name string, content []byte, err error) {
	if err != nil {
		f.missing = append(f.missing, fmt.Sprintf("%s: %v", name, err))
		return
	}
	f.files = append(f.files, archivedFile{name, content})
}

// addJSON is like add, but encodes v as the content.
func (f *collection) addJSON(name string, v any, err error) {
	content, encodeErr := json.MarshalIndent(v, "", "  ")
	f.add(name, append(content, '\n'), cmp.Or(err, encodeErr))
}

// collectNode returns the files of one node. It asks for them through the node that the user has selected, because the
// other nodes' addresses may not be reachable from here.
func (d *diagnosis) collectNode(n diagnosedNode) collection {
	node, f := d.node, collection{dir: n.dir}
	defer node.Close()
	node.ExtraReplyTime = d.cpuProfile
	var report diagnostics.Report
	text, err := node.Call("TROUPE", "DIAGNOSE", fmt.Sprint(n.number), strconv.Itoa(int(d.cpuProfile.Seconds())))
	if err == nil {
		err = json.Unmarshal([]byte(text), &report)
	}
	if err != nil {
		if errors.As(err, &cli.UnavailableError{}) { // The node that was asked has failed, and err has advice for that.
			n.advice = ""
		}
		f.err, f.missing = err, []string{fmt.Sprintf("all files of %s: %v%s", n.name, err, n.advice)}
		return f
	}
	namesByReason := map[string][]string{}
	for _, file := range diagnostics.Files { // The names in the report are not trusted as paths.
		switch result, ok := report[file.Name]; {
		case file.Name == diagnostics.CPUProfile && d.cpuProfile == 0:
		case ok && result.Missing == "":
			f.add(file.Name, result.Content, nil)
		default:
			reason := cmp.Or(result.Missing, "the node's version does not provide it")
			namesByReason[reason] = append(namesByReason[reason], file.Name)
		}
	}
	for reason, names := range namesByReason {
		f.missing = append(f.missing, fmt.Sprintf("%s of %s: %s", strings.Join(names, ", "), n.name, reason))
	}
	return f
}
