package saga

import "slices"

// Commands returns the commands that run other commands: transactions, scripts and batches. Package programs defines
// the other multi-shard commands.
func Commands() []Command {
	return slices.Concat(
		batchCommands,
		transactionCommands,
		evalCommands,
		watchCommands,
	)
}
