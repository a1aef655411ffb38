package main

import (
	"errors"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/config"
)

// settingFlag is a flag that gives the setting of its name its first value.
type settingFlag struct {
	cfg  *server.Config
	name string
}

func (s settingFlag) String() string { return s.cfg.Settings[s.name] }
func (settingFlag) Type() string     { return "string" }

func (s settingFlag) Set(text string) error {
	if why := config.Validate(s.name, text); why != "" {
		return errors.New(why)
	}
	if s.cfg.Settings == nil {
		s.cfg.Settings = map[string]string{}
	}
	s.cfg.Settings[s.name] = text
	return nil
}

// addSettings adds flags for settings under a heading. pairs are of name and help.
func addSettings(f *pflag.FlagSet, cfg *server.Config, heading string, pairs ...string) {
	for i := 0; i < len(pairs); i += 2 {
		f.Var(settingFlag{cfg, pairs[i]}, pairs[i], pairs[i+1])
		setSection(f, heading, pairs[i])
	}
}

// noVariable marks a flag that has no environment variable.
const noEnvAnnotation = "no-variable"

// addUserFlags adds the flags that say who may do what.
func addUserFlags(f *pflag.FlagSet, cfg *server.Config) {
	f.StringVar(&cfg.Users.File, "aclfile", "", "`file` with users, for ACL LOAD and ACL SAVE too\n"+
		"a node that joins others who have users obeys theirs")
	f.StringArrayVar(&cfg.Users.Lines, "user", nil, "a user's name and `rules`, in place of --aclfile\n"+
		"such as 'app on >password ~app:* +@all'; once for each user. It has no environment variable")
	_ = f.SetAnnotation("user", noEnvAnnotation, nil) // TROUPE_USER is as whom the other commands log in
	setSection(f, "Users", "aclfile", "user")
	addSettings(f, cfg, "Users",
		"acl-pubsub-default", "`which` channels a new user has: allchannels or resetchannels (resetchannels)",
		"acllog-max-len", "`number` of entries that each node keeps for ACL LOG (128)",
		"auth-max-failures", "`number` of different wrong passwords that an address may try in a minute; 0: any (30)")
}
