package saga

import "slices"

// Commands are those that run other commands: transactions, scripts and groups. Package programs has the rest.
func Commands() []Command {
	return slices.Concat(
		batchCommands,
		transactionCommands,
		evalCommands,
		watchCommands,
	)
}
