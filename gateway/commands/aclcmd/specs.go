package aclcmd

import (
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/users"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

// Commands returns the ACL subcommands. Those that only read users also have a ForPeer handler, so that a transaction
// runs them in order with the subcommands that change users.
func Commands(settings *config.Store, store users.Store) []session.Command {
	h := &handlers{settings: settings, users: store}
	return []session.Command{
		{Spec: &aclSpec},
		{Spec: &aclCatSpec, Run: aclCat},
		{Spec: &aclDeluserSpec, Run: h.aclDeluser, ForPeer: aclEpochForPeer},
		{Spec: &aclDryrunSpec, Run: aclDryrun, ForPeer: aclEpochForPeer},
		{Spec: &aclGenpassSpec, Run: aclGenpass},
		{Spec: &aclGetuserSpec, Run: aclGetuser, ForPeer: aclEpochForPeer},
		{Spec: &aclHelpSpec, Run: aclHelp},
		{Spec: &aclListSpec, Run: aclList, ForPeer: aclEpochForPeer},
		{Spec: &aclLoadSpec, Run: h.aclLoad, ForPeer: aclEpochForPeer},
		{Spec: &aclLogSpec, Run: aclLog, ForPeer: aclLogForPeer},
		{Spec: &aclSaveSpec, Run: h.aclSave, ForPeer: h.aclSaveForPeer},
		{Spec: &aclSetuserSpec, Run: h.aclSetuser, ForPeer: aclEpochForPeer},
		{Spec: &aclUsersSpec, Run: aclUsers, ForPeer: aclEpochForPeer},
		{Spec: &aclWhoamiSpec, Run: aclWhoami},
	}
}

// handlers holds the dependencies of the commands.
type handlers struct {
	settings *config.Store
	users    users.Store
}

const aclFlags = command.NoScript | command.Loading | command.Stale

var aclSpec = command.Spec{
	Name:       "acl",
	Number:     560,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Manages users and their permissions",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&aclCatSpec, &aclDeluserSpec, &aclDryrunSpec, &aclGenpassSpec, &aclGetuserSpec, &aclHelpSpec, &aclListSpec,
		&aclLoadSpec, &aclLogSpec, &aclSaveSpec, &aclSetuserSpec, &aclUsersSpec, &aclWhoamiSpec,
	},
}

var aclCatSpec = command.Spec{
	Name:       "cat",
	Number:     561,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Lists the command categories, or the commands in one category",
	Complexity: "O(N), where N is the number of commands",
	Arity:      -2,
	Flags:      aclFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "category", Type: command.ArgString, Optional: true},
	},
}

var aclDeluserSpec = command.Spec{
	Name:       "deluser",
	Number:     562,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Deletes users on all nodes and closes their connections",
	Complexity: "O(N), where N is the number of users",
	Arity:      -3,
	Flags:      aclFlags | command.Admin,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "username", Type: command.ArgString, Multiple: true},
	},
}

var aclDryrunSpec = command.Spec{
	Name:       "dryrun",
	Number:     563,
	Group:      command.GroupServer,
	Since:      "7.0.0",
	Summary:    "Checks whether a user may run a command, without running it",
	Complexity: "O(N), where N is the number of rules of the user",
	Arity:      -4,
	Flags:      aclFlags | command.Admin,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "username", Type: command.ArgString},
		{Name: "command", Type: command.ArgString},
		{Name: "arg", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var aclGenpassSpec = command.Spec{
	Name:       "genpass",
	Number:     564,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Generates a random password",
	Complexity: "O(1)",
	Arity:      -2,
	Flags:      aclFlags,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "bits", Type: command.ArgInteger, Optional: true},
	},
}

var aclGetuserSpec = command.Spec{
	Name:       "getuser",
	Number:     565,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Returns the rules of a user",
	Complexity: "O(N), where N is the number of rules of the user",
	Arity:      3,
	Flags:      aclFlags | command.Admin,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "username", Type: command.ArgString},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Shows channels."},
		{Since: "7.0.0", Description: "Shows selectors, and keys and channels as rules."},
	},
}

var aclHelpSpec = command.Spec{
	Name:       "help",
	Number:     566,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Describes the ACL subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.Loading | command.Stale,
	Route:      command.RouteLocal,
}

var aclListSpec = command.Spec{
	Name:       "list",
	Number:     567,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Lists all users in ACL file format",
	Complexity: "O(N), where N is the number of users",
	Arity:      2,
	Flags:      aclFlags | command.Admin,
	Route:      command.RouteLocal,
}

var aclLoadSpec = command.Spec{
	Name:       "load",
	Number:     568,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Replaces the users on all nodes with those in this node's ACL file",
	Complexity: "O(N), where N is the number of users",
	Arity:      2,
	Flags:      aclFlags | command.Admin,
	Route:      command.RouteLocal,
}

var aclLogSpec = command.Spec{
	Name:       "log",
	Number:     569,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Lists recently denied requests from all nodes",
	Complexity: "O(N), where N is the number of entries",
	Arity:      -2,
	Flags:      aclFlags | command.Admin,
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "operation", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "count", Type: command.ArgInteger},
			{Name: "reset", Type: command.ArgPureToken, Token: "RESET"},
		}},
	},
	History: []command.Change{
		{Since: "7.2.0", Description: "Shows the ID and the timestamps of each entry."},
	},
}

var aclSaveSpec = command.Spec{
	Name:       "save",
	Number:     570,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Writes the users to the ACL file of each node",
	Complexity: "O(N), where N is the number of users",
	Arity:      2,
	Flags:      aclFlags | command.Admin,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
}

var aclSetuserSpec = command.Spec{
	Name:       "setuser",
	Number:     571,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Creates or modifies a user on all nodes",
	Complexity: "O(N), where N is the number of users",
	Arity:      -3,
	Flags:      aclFlags | command.Admin,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "username", Type: command.ArgString},
		{Name: "rule", Type: command.ArgString, Optional: true, Multiple: true},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Accepts channel patterns."},
		{Since: "7.0.0", Description: "Accepts selectors, and read-only or write-only key patterns."},
	},
}

var aclUsersSpec = command.Spec{
	Name:       "users",
	Number:     572,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Lists the names of all users",
	Complexity: "O(N), where N is the number of users",
	Arity:      2,
	Flags:      aclFlags | command.Admin,
	Route:      command.RouteLocal,
}

var aclWhoamiSpec = command.Spec{
	Name:       "whoami",
	Number:     573,
	Group:      command.GroupServer,
	Since:      "6.0.0",
	Summary:    "Returns the user name of this connection",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      aclFlags,
	Route:      command.RouteLocal,
}

var aclHelpLines = []string{
	"CAT [<category>]",
	"    Lists the command categories, or the commands in one category.",
	"DELUSER <username> [<username> ...]",
	"    Deletes users on all nodes and closes their connections.",
	"DRYRUN <username> <command> [<arg> ...]",
	"    Checks whether a user may run a command, without running it.",
	"GENPASS [<bits>]",
	"    Generates a random password.",
	"GETUSER <username>",
	"    Returns the rules of a user.",
	"LIST",
	"    Lists all users in ACL file format.",
	"LOAD",
	"    Replaces the users on all nodes with those in this node's ACL file.",
	"LOG [<count> | RESET]",
	"    Lists recently denied requests from all nodes.",
	"SAVE",
	"    Writes the users to the ACL file of each node.",
	"SETUSER <username> [<rule> ...]",
	"    Creates or modifies a user on all nodes.",
	"    For example: ACL SETUSER app on >password ~app:* +@all -@dangerous",
	"USERS",
	"    Lists the names of all users.",
	"WHOAMI",
	"    Returns the user name of this connection.",
}

func aclHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, aclHelpLines) }
