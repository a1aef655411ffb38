package suggest

import (
	"cmp"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// GuidesURL is the address of the directory with the guides for operators.
const GuidesURL = "https://github.com/troupedb/troupe/blob/main/docs/operating/"

// Target describes how a client reaches one node. The zero value adds no options.
type Target struct {
	Host   string
	Port   int
	Socket string // The path of a Unix socket, which replaces Host and Port.
	User   string
	// Password is true if the node requires a password. Suggested commands then use --askpass, because output must
	// never contain the password.
	Password bool
	PassFile string // The path of a file with the password. Troupe's own commands use it instead of --askpass.
	TLS      bool
	Files
}

// Files holds the paths that a client needs for TLS. Any of them may be empty.
type Files struct {
	CACert, Cert, Key string
	// Dir is a directory that holds all three files. Troupe's own commands accept it as --tls-dir instead of the
	// individual paths.
	Dir string
}

// Troupe returns the command line that runs a troupe subcommand against the target. The subcommand is inserted
// verbatim, so the caller must quote its arguments.
func (t Target) Troupe(subcommand string) string {
	t.Password = t.Password && t.PassFile == ""
	options := t.options("--host", "--port", "--socket")
	if t.PassFile != "" {
		options = append(options, "--pass-file", t.PassFile)
	}
	if t.Dir != "" {
		options = append(options, "--tls-dir", t.Dir)
	} else {
		options = append(options, t.tlsOptions()...)
	}
	return appendQuoted("troupe "+subcommand, options)
}

// RedisCLI returns the command line that runs redis-cli with these arguments against the target.
func (t Target) RedisCLI(args ...string) string {
	return appendQuoted("redis-cli", slices.Concat(t.options("-h", "-p", "-s"), t.tlsOptions(), args))
}

// options returns the address and login options. The parameters are the names of the address flags, which differ
// between troupe and redis-cli.
func (t Target) options(host, port, socket string) (options []string) {
	switch {
	case t.Socket != "":
		options = []string{socket, t.Socket}
	case t.Host != "":
		options = []string{host, t.Host, port, strconv.Itoa(t.Port)}
	}
	if t.User != "" {
		options = append(options, "--user", t.User)
	}
	if t.Password {
		options = append(options, "--askpass")
	}
	return options
}

func (t Target) tlsOptions() []string {
	if !t.TLS {
		return nil
	}
	options := []string{"--tls"}
	for _, file := range [][]string{{"--cacert", t.CACert}, {"--cert", t.Cert}, {"--key", t.Key}} {
		if file[1] != "" {
			options = append(options, file...)
		}
	}
	return options
}

// subcommands maps each subcommand of the TROUPE server command to its CLI equivalent.
var subcommands = map[string]string{
	"DRAIN": "cluster drain", "REMOVE": "cluster remove", "MOVE": "cluster move", "REBALANCE": "cluster rebalance",
	"RECOVER": "cluster recover", "STATUS": "cluster status", "IMPORT": "import",
	"ACKNOWLEDGE-LOSS": "cluster acknowledge-loss", "SPLIT": "cluster split", "KEY-PATTERN": "cluster key-pattern",
}

// Shell returns the command line that sends a Redis command to the target. It prefers troupe's own subcommands to
// redis-cli, because they ask for confirmation and show progress.
func (t Target) Shell(command string) string {
	args := strings.Fields(command)
	if len(args) < 2 || args[0] != "TROUPE" || subcommands[args[1]] == "" {
		return t.RedisCLI(args...)
	}
	if (args[1] == "IMPORT" || args[1] == "KEY-PATTERN") && len(args) > 2 {
		args[2] = strings.ToLower(args[2])
	}
	return t.Troupe(appendQuoted(subcommands[args[1]], args[2:]))
}

// remoteCommand matches a suggested command that connects to a node. It does not match a bare name such as `troupe
// backup`, which merely refers to the command and cannot be run without arguments.
var remoteCommand = regexp.MustCompile("`troupe ((?:cluster|import|backup|restore|standby) [^`]+|top)`")

// archiveCommand matches those results of remoteCommand that read an archive instead of connecting to a node.
var archiveCommand = regexp.MustCompile(`^backup (?:list|verify)(?: |$)`)

// addressOption matches a command's first connection option. Target.Troupe always puts the address before the other
// connection options.
var addressOption = regexp.MustCompile(` --(?:host|port|socket) `)

// addressOnly matches a command that names a node by its address and has no other connection options.
var addressOnly = regexp.MustCompile(` --host \S+ --port \w+$`)

// Mentions reports whether text may contain a suggested command. It is a cheap test that avoids building a Target.
func Mentions(text string) bool { return strings.Contains(text, "`troupe ") }

// Complete adds the target's connection options to every suggested command in text that does not name a node yet. A
// command that names a node only by its address gets the login and TLS options, which all nodes of a cluster share.
func (t Target) Complete(text string) string {
	return rewrite(text, func(subcommand string) string {
		switch {
		case addressOnly.MatchString(subcommand):
			login := t
			login.Host, login.Socket = "", ""
			return login.Troupe(subcommand)
		case addressOption.MatchString(subcommand), archiveCommand.MatchString(subcommand),
			strings.HasSuffix(subcommand, "--help"):
			return "troupe " + subcommand
		}
		return t.Troupe(subcommand)
	})
}

// Strip removes the connection options that Complete added. A client strips a node's messages and then adds its own
// options, because the node does not know which address and credentials the client uses.
func Strip(text string) string {
	return rewrite(text, func(subcommand string) string { return "troupe " + addressOption.Split(subcommand, 2)[0] })
}

// throughAddress matches a command up to the end of its --host and --port options.
var throughAddress = regexp.MustCompile(`^.*? --host \S+ --port \w+`)

// StripLogin is like Strip, but keeps the addresses. It is for the messages of a node that has not joined yet, which
// suggest commands that only another node can run.
func StripLogin(text string) string {
	return rewrite(text, func(subcommand string) string {
		return "troupe " + cmp.Or(throughAddress.FindString(subcommand), addressOption.Split(subcommand, 2)[0])
	})
}

func rewrite(text string, replace func(subcommand string) string) string {
	if !Mentions(text) {
		return text
	}
	return remoteCommand.ReplaceAllStringFunc(text, func(match string) string {
		return "`" + replace(strings.TrimPrefix(strings.Trim(match, "`"), "troupe ")) + "`"
	})
}

// CompleteError applies Complete to the text of err. The result wraps err.
func (t Target) CompleteError(err error) error {
	if err == nil || !Mentions(err.Error()) {
		return err
	}
	return &completedError{t.Complete(err.Error()), err}
}

type completedError struct {
	text  string
	cause error
}

func (e *completedError) Error() string { return e.text }
func (e *completedError) Unwrap() error { return e.cause }

// Members describes how the members of a cluster run, as far as that affects the flags of a new node.
type Members struct {
	SameHost   bool // all members have the same address
	Persistent bool // a data node keeps its data on disk
	Zoned      bool // a member has a zone
}

// Join returns the command line that starts a node and joins it to a cluster through the member at host and gossipPort.
// options holds any other flags that the new node needs in order to join.
func Join(cluster, host string, gossipPort int, options []string) string {
	seed := net.JoinHostPort(host, strconv.Itoa(gossipPort))
	return appendQuoted("troupe", append([]string{"--cluster", cluster, "--join", seed}, options...))
}

func appendQuoted(line string, args []string) string {
	for _, arg := range args {
		line += " " + Quote(arg)
	}
	return line
}

// shellSafe matches an argument that needs no quoting.
var shellSafe = regexp.MustCompile(`^[\w@%+=:,./~-]+$`)

// Quote quotes an argument, if necessary, so that a shell reads it as one word.
func Quote(arg string) string {
	if shellSafe.MatchString(arg) {
		return arg
	}
	return "'" + strings.ReplaceAll(arg, "'", `'\''`) + "'"
}
