package main

import (
	"errors"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/config"
)

// settingFlag is a flag that sets the initial value of the setting with the same name.
type settingFlag struct {
	cfg  *server.Config
	name string
}

func (s settingFlag) String() string { return s.cfg.Settings[s.name] }
func (settingFlag) Type() string     { return "string" }

func (s settingFlag) Set(text string) error {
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
		f.Var(settingFlag{cfg, pairs[i]}, pairs[i], pairs[i+1])
		setSection(f, heading, pairs[i])
	}
}

// noEnvAnnotation marks a flag that has no environment variable.
const noEnvAnnotation = "troupe_no_env"

// addUserFlags adds the ACL and authentication flags.
func addUserFlags(f *pflag.FlagSet, cfg *server.Config) {
	f.StringVar(&cfg.Users.File, "aclfile", "", "ACL `file`, also used by ACL LOAD and ACL SAVE\n"+
		"a node that joins a cluster with existing users adopts those instead")
	f.StringArrayVar(&cfg.Users.Lines, "user", nil, "user name and ACL `rules`, instead of --aclfile\n"+
		"for example 'app on >password ~app:* +@all'. Repeat for each user. This flag has no environment variable")
	_ = f.SetAnnotation("user", noEnvAnnotation, nil) // TROUPE_USER is the login name for the client commands
	setSection(f, "Users", "aclfile", "user")
	addSettings(f, cfg, "Users",
		"acl-pubsub-default",
		"default channel `permission` of new users: allchannels or resetchannels (default: resetchannels)",
		"acllog-max-len", "maximum `number` of ACL LOG entries per node (default: 128)",
		"auth-max-failures",
		"maximum `number` of distinct wrong passwords per address per minute; 0 means unlimited (default: 30)")
}
