// Package loops implements `troupe bench loops`, which measures how much faster a node becomes with more event loops.
//
// A run compares three setups in alternating rounds: a node with one loop, a node with several loops, and as the
// control, as many separate nodes with one loop each. The separate nodes share nothing, so their throughput is the most
// that the machine allows. Other programs would hide a lack of scaling by slowing down the control too, so a round
// counts only if the control received nearly a whole core for each node.
//
// The client is drive.Replay, because a client that generates commands and parses replies needs almost as much CPU time
// as the server.
package loops
