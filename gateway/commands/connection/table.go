package connection

import (
	"github.com/troupedb/troupe/gateway/session"
)

// Commands lists the commands that this package implements.
var Commands = []session.Command{
	{Spec: &authSpec, Run: auth},
	{Spec: &clientSpec},
	{Spec: &clientGetnameSpec, Run: clientGetname},
	{Spec: &clientHelpSpec, Run: clientHelp},
	{Spec: &clientIDSpec, Run: clientID},
	{Spec: &clientInfoSpec, Run: clientInfo},
	{Spec: &clientKillSpec, Run: clientKill, ForPeer: clientKillForPeer},
	{Spec: &clientListSpec, Run: clientList, ForPeer: clientListForPeer},
	{Spec: &clientNoEvictSpec, Run: clientNoEvict},
	{Spec: &clientNoTouchSpec, Run: clientNoTouch},
	{Spec: &clientPauseSpec, Run: clientPause, ForPeer: clientPauseForPeer},
	{Spec: &clientReplySpec, Run: clientReply},
	{Spec: &clientSetinfoSpec, Run: clientSetinfo},
	{Spec: &clientSetnameSpec, Run: clientSetname},
	{Spec: &clientUnblockSpec, Run: clientUnblock, ForPeer: clientUnblockForPeer},
	{Spec: &clientUnpauseSpec, Run: clientUnpause, ForPeer: clientUnpauseForPeer},
	{Spec: &echoSpec, Run: echo},
	{Spec: &helloSpec, Run: hello},
	{Spec: &pingSpec, Run: ping},
	{Spec: &quitSpec, Run: quit},
	{Spec: &resetSpec, Run: reset},
	{Spec: &selectSpec, Run: selectDB},
}
