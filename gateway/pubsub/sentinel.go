package pubsub

import "github.com/troupedb/troupe/shard/reply"

const errSentinelChannel reply.Error = "ERR this channel is reserved for Sentinel events"

// sentinelChannels is the set of channels on which Redis Sentinel publishes events. Clients that use Troupe as their
// Sentinel reconnect to whatever address such an event names, so only the node itself may publish to these channels
// (see Hub.Announce). The set includes events that Troupe never sends, because client libraries also react to them.
var sentinelChannels = map[string]bool{
	"+switch-master": true, "+reset-master": true, "+reboot": true, "+monitor": true, "-monitor": true, "+set": true,
	"+sdown": true, "-sdown": true, "+odown": true, "-odown": true, "+tilt": true, "-tilt": true,
	"+slave": true, "-slave": true, "+convert-to-slave": true, "+fix-slave-config": true,
	"+role-change": true, "-role-change": true, "+config-update-from": true,
	"+sentinel": true, "-dup-sentinel": true, "+sentinel-address-switch": true, "+sentinel-address-update": true,
	"+sentinel-invalid-addr": true, "+new-epoch": true, "+vote-for-leader": true, "+elected-leader": true,
	"+try-failover": true, "+failover-detected": true, "+failover-end": true, "+failover-end-for-timeout": true,
	"+selected-slave": true, "+promoted-slave": true, "+failover-state-select-slave": true,
	"+failover-state-send-slaveof-noone": true, "+failover-state-wait-promotion": true,
	"+failover-state-reconf-slaves": true, "-failover-abort-no-good-slave": true, "-failover-abort-not-elected": true,
	"-failover-abort-slave-timeout": true, "+slave-reconf-sent": true, "+slave-reconf-sent-be": true,
	"+slave-reconf-inprog": true, "+slave-reconf-done": true, "-slave-reconf-sent-timeout": true,
}

func isSentinelChannel(name []byte) bool {
	return len(name) > 0 && (name[0] == '+' || name[0] == '-') && sentinelChannels[string(name)]
}
