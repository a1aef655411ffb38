package pubsub

import (
	"github.com/troupedb/troupe/shard/command"
)

var subscribeSpec = command.Spec{
	Name:       "subscribe",
	Number:     212,
	Group:      command.GroupPubSub,
	Since:      "2.0.0",
	Summary:    "Subscribes to channels",
	Complexity: "O(N), where N is the number of channels given",
	Arity:      -2,
	Flags: command.PubSub | command.WhileSubscribed | command.NoScript | command.Loading | command.Stale |
		command.DenyOOM,
	Route: command.RouteLocal,
	Args: []command.Arg{
		{Name: "channel", Type: command.ArgString, Multiple: true},
	},
}

var unsubscribeSpec = command.Spec{
	Name:       "unsubscribe",
	Number:     231,
	Group:      command.GroupPubSub,
	Since:      "2.0.0",
	Summary:    "Unsubscribes from channels",
	Complexity: "O(N), where N is the number of channels",
	Arity:      -1,
	Flags:      command.PubSub | command.WhileSubscribed | command.NoScript | command.Loading | command.Stale,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "channel", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

var psubscribeSpec = command.Spec{
	Name:       "psubscribe",
	Number:     155,
	Group:      command.GroupPubSub,
	Since:      "2.0.0",
	Summary:    "Subscribes to all channels that match the given glob patterns",
	Complexity: "O(N), where N is the number of patterns of the client",
	Arity:      -2,
	Flags: command.PubSub | command.WhileSubscribed | command.NoScript | command.Loading | command.Stale |
		command.DenyOOM,
	Route: command.RouteLocal,
	Args: []command.Arg{
		{Name: "pattern", Type: command.ArgPattern, Multiple: true},
	},
}

var punsubscribeSpec = command.Spec{
	Name:    "punsubscribe",
	Number:  165,
	Group:   command.GroupPubSub,
	Since:   "2.0.0",
	Summary: "Unsubscribes from patterns",
	Complexity: "O(N+M), where N is the number of patterns of this client and M is the number of patterns of all " +
		"clients",
	Arity: -1,
	Flags: command.PubSub | command.WhileSubscribed | command.NoScript | command.Loading | command.Stale,
	Route: command.RouteLocal,
	Args: []command.Arg{
		{Name: "pattern", Type: command.ArgPattern, Optional: true, Multiple: true},
	},
}

var ssubscribeSpec = command.Spec{
	Name:       "ssubscribe",
	Number:     210,
	Group:      command.GroupPubSub,
	Since:      "7.0.0",
	Summary:    "Subscribes to shard channels",
	Complexity: "O(N), where N is the number of shard channels given",
	Arity:      -2,
	Flags: command.PubSub | command.WhileSubscribed | command.NoScript | command.Loading | command.Stale |
		command.DenyOOM,
	Keys: []command.KeySpec{
		{Access: command.NotKey, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteLocal,
	Args: []command.Arg{
		{Name: "shardchannel", Type: command.ArgString, Multiple: true},
	},
}

var sunsubscribeSpec = command.Spec{
	Name:       "sunsubscribe",
	Number:     216,
	Group:      command.GroupPubSub,
	Since:      "7.0.0",
	Summary:    "Unsubscribes from shard channels",
	Complexity: "O(N), where N is the number of shard channels",
	Arity:      -1,
	Flags:      command.PubSub | command.WhileSubscribed | command.NoScript | command.Loading | command.Stale,
	Keys: []command.KeySpec{
		{Access: command.NotKey, Begin: command.Begin{Index: 1}, Find: command.Find{Last: -1, Step: 1}},
	},
	Route: command.RouteLocal,
	Args: []command.Arg{
		{Name: "shardchannel", Type: command.ArgString, Optional: true, Multiple: true},
	},
}
