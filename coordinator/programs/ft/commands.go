// Package ft holds the specs and programs of the search commands, whose names begin with "FT.".
package ft

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/lexicon"
)

// Commands lists the commands of this package.
var Commands = []saga.Command{
	{Spec: &createSpec, Run: replyOK(create)},
	{Spec: &dropIndexSpec, Run: replyOK(dropIndex)},
	{Spec: &alterSpec, Run: replyOK(alter)},
	{Spec: &finishAlterSpec, Run: replyOK(finishAlter)},
	{Spec: &aliasAddSpec, Run: replyOK(addAlias)},
	{Spec: &aliasUpdateSpec, Run: replyOK(updateAlias)},
	{Spec: &aliasDelSpec, Run: replyOK(deleteAlias)},
	{Spec: &listSpec, Run: list},
	{Spec: &searchSpec, Run: runQuery, ReadsSnapshot: true},
	{Spec: &aggregateSpec, Run: aggregate, ReadsSnapshot: true},
	{Spec: &tagValuesSpec, Run: runQuery, ReadsSnapshot: true},
	{Spec: &infoSpec, Run: runQuery, ReadsSnapshot: true},
	{Spec: &hybridSpec, Run: runQuery, ReadsSnapshot: true},
	{Spec: &explainSpec, Run: runQuery, ReadsSnapshot: true},
	{Spec: &explainCLISpec, Run: runQuery, ReadsSnapshot: true},
	{Spec: &profileSpec, Run: profile, ReadsSnapshot: true},
	{Spec: &synUpdateSpec, Run: replyOK(synUpdate)},
	{Spec: &synDumpSpec, Run: synDump},
	{Spec: &dictAddSpec, Run: editDictionary(lexicon.Dictionary.Add)},
	{Spec: &dictDelSpec, Run: editDictionary(lexicon.Dictionary.Delete)},
	{Spec: &dictDumpSpec, Run: dictDump},
	{Spec: &spellCheckSpec, Run: runQuery, ReadsSnapshot: true},
	{Spec: &nodeStepSpec},
	{Spec: &getIndexesSpec, Run: getIndexes},
	{Spec: &setIndexesSpec, Run: replyOK(setIndexes)},
}

// replyOK returns a program that replies with the error of run, or else with OK.
func replyOK(run func(*saga.Tx) error) saga.Program {
	return func(t *saga.Tx) {
		if err := run(t); err != nil {
			t.Out.Error(errorReply(err))
			return
		}
		t.Out.OK()
	}
}

// errorReply returns err unchanged if it is meant for clients, and otherwise with the code ERR.
func errorReply(err error) reply.Error {
	if text, ok := err.(reply.Error); ok {
		return text
	}
	return reply.Error("ERR " + err.Error())
}
