package nodecmd

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/config/conf"
)

// SettingFlag is a flag that sets the initial value of the setting with the same name.
type SettingFlag struct {
	cfg  *server.Config
	name string
}

func (s SettingFlag) String() string { return s.cfg.Settings[s.name] }
func (SettingFlag) Type() string     { return "string" }

func (s SettingFlag) Set(text string) error {
	if problem := config.Validate(s.name, text); problem != "" {
		return errors.New(problem)
	}
	if s.cfg.Settings == nil {
		s.cfg.Settings = map[string]string{}
	}
	s.cfg.Settings[s.name] = text
	return nil
}

// addSettings adds a flag for each setting under the given help heading. pairs holds each setting's name followed by
// its help text.
func addSettings(f *pflag.FlagSet, cfg *server.Config, heading string, pairs ...string) {
	for i := 0; i < len(pairs); i += 2 {
		f.Var(SettingFlag{cfg, pairs[i]}, pairs[i], pairs[i+1])
		cli.SetSection(f, heading, pairs[i])
	}
}

// addUserFlags adds the ACL and authentication flags.
func addUserFlags(f *pflag.FlagSet, cfg *server.Config) {
	f.StringVar(&cfg.Users.File, "aclfile", "", "ACL `file`, also used by ACL LOAD and ACL SAVE\n"+
		"a node that joins a cluster with existing users adopts those instead")
	f.StringArrayVar(&cfg.Users.Lines, "user", nil, "user name and ACL `rules`, instead of --aclfile\n"+
		"for example 'app on >password ~app:* +@all'. Repeat for each user. This flag has no environment variable")
	_ = f.SetAnnotation("user", cli.NoEnvAnnotation, nil) // TROUPE_USER is the login name for the client commands
	f.StringVar(&cfg.Users.ResetLabel, "reset-access", "", "end a lock-out, once for each `label`, such as a date\n"+
		"after joining with the cluster secret, the node gives the default user all permissions and the password in "+
		"--requirepass, and restores the limits on clients")
	cli.SetSection(f, "Users", "aclfile", "user", "reset-access")
	addSettings(f, cfg, "Users",
		"acl-pubsub-default",
		"default channel `permission` of new users: allchannels or resetchannels (default: resetchannels)",
		"acllog-max-len", "maximum `number` of ACL LOG entries per node (default: 128)",
		"auth-max-failures",
		"maximum `number` of distinct wrong passwords per address per minute; 0 means unlimited (default: 30)")
}

// userSources records where a node's password and user directives come from.
type userSources struct {
	dir        string // the working directory at startup
	configFile string
	// These values come from the command line or the environment, and override configFile.
	password, passwordFile string
	lines                  []string
}

// usersRereader returns the value of users.Config.Reread. It must be called before readSecrets and chooseDir.
func usersRereader(flags *pflag.FlagSet, cfg *server.Config) func() (string, []string, error) {
	s := &userSources{dir: cli.AbsPath("."), configFile: cfg.Settings[config.ConfigFile]}
	passwordFile := flags.Lookup("requirepass-file")
	if isPipe(s.configFile) || isPipe(passwordFile.Value.String()) {
		return nil
	}
	if !setInConfigFile(flags.Lookup("requirepass")) {
		s.password = cfg.RequirePass
	}
	if !setInConfigFile(passwordFile) {
		s.passwordFile = passwordFile.Value.String()
	}
	if !setInConfigFile(flags.Lookup("user")) {
		s.lines = cfg.Users.Lines
	}
	return s.read
}

// isPipe reports whether path is a pipe or another special file that can be read only once.
func isPipe(path string) bool {
	info, err := os.Stat(path)
	return err == nil && !info.Mode().IsRegular()
}

// read returns the password and the user directives that the sources contain now.
func (s *userSources) read() (password string, lines []string, err error) {
	var directives []conf.Directive
	if s.configFile != "" {
		if directives, err = conf.ReadFrom(s.dir, s.configFile); err != nil {
			return "", nil, err
		}
	}
	last := map[string]string{}
	for _, d := range directives {
		if last[d.Name] = d.Value(); d.Name == "user" {
			lines = append(lines, d.Value())
		}
	}
	if len(s.lines) > 0 {
		lines = s.lines
	}
	file := cmp.Or(s.passwordFile, last["requirepass-file"])
	if s.password != "" || file == "" {
		return cmp.Or(s.password, last["requirepass"]), lines, nil
	}
	if !filepath.IsAbs(file) {
		file = filepath.Join(s.dir, file)
	}
	password, err = cli.ReadSecretFile(file)
	return password, lines, err
}
