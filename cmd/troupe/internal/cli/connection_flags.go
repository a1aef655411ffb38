package cli

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// redisCLIAuthEnv is the environment variable from which redis-cli takes its password.
const redisCLIAuthEnv = "REDISCLI_AUTH"

// AddConnectionFlags adds the flags that select a server and log in to it. They are spelled as in redis-cli.
func AddConnectionFlags(f *pflag.FlagSet, host *string, port *int, user, pass *string) {
	f.StringVarP(host, "host", "h", "127.0.0.1", "`address` of the server, as host or host:port")
	f.IntVarP(port, "port", "p", 6379, "`port` of the server")
	f.StringP("uri", "u", "", "`URL` of the server, as redis://[[user:]password@]host[:port], or rediss:// for TLS")
	f.StringVar(user, "user", "", "user `name` to authenticate as (default: the default user)")
	f.StringVarP(pass, "pass", "a", "", "`password` of the user (default: TROUPE_PASS or "+redisCLIAuthEnv+")")
	f.String("pass-file", "", "`file` that contains the password")
	f.Bool("askpass", false, "prompt for the password, unless --pass or --pass-file or their variables provide it")
	f.Bool("no-auth-warning", false, "accepted as in redis-cli; there is no such warning")
	f.Lookup("no-auth-warning").Hidden = true
	SetSection(f, "Connection", "host", "port", "uri", "user", "pass", "pass-file", "askpass")
}

// ResolveFlags completes the flags of a command from the environment and, if the command connects to a server, from
// each other. The command line is expanded first, so that all of it takes precedence over the environment.
func ResolveFlags(c *cobra.Command) error {
	f := c.Flags()
	if f.Lookup("host") == nil {
		return fromEnvironment(f)
	}
	for _, step := range []func(*pflag.FlagSet) error{expandHost, expandURI, fromEnvironment, expandHost, expandURI} {
		if err := step(f); err != nil {
			return err
		}
	}
	return resolvePassword(c)
}

func setInEnvironment(f *pflag.Flag) bool {
	_, ok := f.Annotations[fromEnvAnnotation]
	return ok
}

// imply sets the named flag to a value that is a part of source, unless the value is empty or the flag is already set.
// It is an error for two flags on the command line to disagree.
func imply(f *pflag.FlagSet, source *pflag.Flag, name, value string) error {
	switch target := f.Lookup(name); {
	case value == "":
	case target == nil:
		return fmt.Errorf("--%s: this command does not support --%s", source.Name, name)
	case !target.Changed:
		return f.Set(name, value)
	case target.Value.String() != value && !setInEnvironment(source):
		return fmt.Errorf("--%s and --%s disagree; omit one of them", source.Name, name)
	}
	return nil
}

// expandHost moves the port in --host, if there is one, to --port.
func expandHost(f *pflag.FlagSet) error {
	flag := f.Lookup("host")
	address := flag.Value.String()
	if strings.Contains(address, "://") {
		return errors.New("--host takes host or host:port; pass a URL with -u")
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil { // There is no port.
		return flag.Value.Set(strings.Trim(address, "[]"))
	}
	if _, err := strconv.ParseUint(port, 10, 16); err != nil {
		return fmt.Errorf("--host %s: the port must be a number up to 65535", address)
	}
	return cmp.Or(flag.Value.Set(cmp.Or(host, flag.DefValue)), imply(f, flag, "port", port))
}

// expandURI sets the flags that --uri stands for. Its errors omit the URL, which may contain a password.
func expandURI(f *pflag.FlagSet) error {
	flag := f.Lookup("uri")
	if flag.Value.String() == "" {
		return nil
	}
	u, err := url.Parse(flag.Value.String())
	if err != nil || u.Scheme != "redis" && u.Scheme != "rediss" ||
		strings.Trim(u.Path, "/0")+u.RawQuery+u.Fragment != "" {
		return errors.New("--uri: expected redis://[[user:]password@]host[:port] or rediss://, without a database " +
			"number; special characters in the password must be percent-encoded")
	}
	user, useTLS := u.User.Username(), ""
	password, hasUser := u.User.Password()
	if !hasUser {
		user, password = "", user
	}
	if u.Scheme == "rediss" {
		useTLS = "true"
	}
	return cmp.Or(imply(f, flag, "host", u.Hostname()), imply(f, flag, "port", u.Port()), imply(f, flag, "user", user),
		imply(f, flag, "pass", password), imply(f, flag, "tls", useTLS))
}

// resolvePassword sets --pass from --pass-file, a prompt or REDISCLI_AUTH, in that order. It clears --pass-file if
// --pass overrides it.
func resolvePassword(c *cobra.Command) (err error) {
	f := c.Flags()
	pass, file, password := f.Lookup("pass"), f.Lookup("pass-file"), ""
	fileOverrides := file.Changed && !setInEnvironment(file) && setInEnvironment(pass)
	switch ask, _ := f.GetBool("askpass"); {
	case pass.Value.String() != "" && !fileOverrides:
		return file.Value.Set("")
	case file.Value.String() != "":
		if password, err = ReadSecretFile(file.Value.String()); err != nil {
			return fmt.Errorf("--pass-file: %w", err)
		}
	case ask:
		if password, err = readPassword(c); err != nil {
			return fmt.Errorf("--askpass: cannot read the password: %w", err)
		}
	case !f.Changed("target-cluster"): // The temporary cluster of a benchmark has no password.
		password = os.Getenv(redisCLIAuthEnv)
	}
	return pass.Value.Set(password)
}

// noHostFlag is the value of -h in a command that does not connect to a server. It rejects any host, because printing
// the help and exiting with 0 would look like success to a script.
type noHostFlag struct{}

var errNoHost = errors.New("-h selects a server, but this command does not connect to one; a node listens on --bind")

func (noHostFlag) String() string   { return "" }
func (noHostFlag) Type() string     { return "string" }
func (noHostFlag) Set(string) error { return errNoHost }

// ReserveHostShorthand makes -h take a host in cmd and its subcommands. As in redis-cli, -h shows the help only if it
// is the last argument; see flagError.
func ReserveHostShorthand(cmd *cobra.Command) {
	cmd.Flags().Bool("help", false, "show the help")
	if cmd.Flag("host") == nil {
		cmd.Flags().VarPF(noHostFlag{}, "reserved-h", "h", "").Hidden = true
	}
	for _, sub := range cmd.Commands() {
		ReserveHostShorthand(sub)
	}
}
