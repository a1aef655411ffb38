// Command troupe runs a Troupe node, and provides the tools to operate a cluster.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/benchcmd"
	"github.com/troupedb/troupe/cmd/troupe/internal/certcmd"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd"
	"github.com/troupedb/troupe/cmd/troupe/internal/datacmd"
	"github.com/troupedb/troupe/cmd/troupe/internal/nodecmd"
	"github.com/troupedb/troupe/gateway/node/version"
)

func main() {
	nodecmd.HideSecretArgs(os.Args)
	// A node that is handing off its data must survive a closed output pipe, as when Ctrl-C also kills tee.
	signal.Ignore(syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(context.Background(), cli.ShutdownSignals()...)
	defer stop()
	cmd := rootCommand()
	cmd.SetOut(terminal.NewScreen(os.Stdout))
	cmd.SetErr(terminal.NewScreen(os.Stderr))
	if err := cmd.ExecuteContext(ctx); err != nil {
		var code cli.ExitCode
		if errors.As(err, &code) {
			os.Exit(int(code))
		}
		if isClosedOutput(err) {
			os.Exit(exitClosedOutput)
		}
		if !errors.Is(err, context.Canceled) {
			out := cmd.ErrOrStderr()
			message := nodecmd.HideURLCredentials(cli.FormatError(err), append(os.Environ(), os.Args...))
			fmt.Fprint(out, cli.WrapForTerminal(message, out))
		}
		os.Exit(1)
	}
}

// exitClosedOutput is the exit code that a shell reports for a process that SIGPIPE has killed.
const exitClosedOutput = 128 + int(syscall.SIGPIPE)

// isClosedOutput reports whether err means that the reader of standard output has exited, as head does. That needs no
// message.
func isClosedOutput(err error) bool {
	var pathErr *os.PathError
	return errors.As(err, &pathErr) && pathErr.Path == os.Stdout.Name() && errors.Is(pathErr, syscall.EPIPE)
}

// rootCommand returns the `troupe` command. Without a subcommand it behaves like `troupe node`.
func rootCommand() *cobra.Command {
	node := nodecmd.NodeCommand()
	cmd := &cobra.Command{
		Use:           "troupe",
		Short:         "A distributed, Redis-compatible data store",
		Version:       version.Line(),
		Args:          cli.OptionalConfigFile,
		SilenceUsage:  true,
		SilenceErrors: true,
		RunE:          node.RunE,
	}
	cmd.Flags().SetNormalizeFunc(node.Flags().GetNormalizeFunc())
	cmd.Flags().AddFlagSet(node.Flags())
	cmd.Flags().BoolP("version", "v", false, "print the version")
	cmd.AddCommand(
		node, nodecmd.DevCommand(),
		clustercmd.ClusterCommand(), clustercmd.TopCommand(), clustercmd.MetricsCommand(), clustercmd.DiagnoseCommand(),
		datacmd.ImportCommand(), datacmd.BackupCommand(), datacmd.RestoreCommand(), datacmd.StandbyCommand(),
		datacmd.RepairCommand(),
		certcmd.CertCommand(), benchcmd.BenchCommand(), versionCommand(),
	)
	cmd.PersistentPreRunE = func(c *cobra.Command, _ []string) error { return cli.ResolveFlags(c) }
	cmd.CompletionOptions.HiddenDefaultCmd = true
	cmd.SetVersionTemplate("{{.Version}}\n")
	cmd.SetUsageFunc(cli.ShowUsage)
	cmd.SetHelpFunc(cli.ShowHelp)
	cmd.SetHelpCommand(helpCommand())
	cli.ReserveHostShorthand(cmd)
	cli.InstallUsageErrors(cmd)
	cli.CompleteSuggestions(cmd)
	return cmd
}

// helpCommand returns `troupe help COMMAND`, which is equivalent to `troupe COMMAND --help`.
func helpCommand() *cobra.Command {
	return &cobra.Command{
		Use:    "help [COMMAND]",
		Short:  "Show help for a command",
		Hidden: true,
		RunE: func(c *cobra.Command, args []string) error {
			topic, rest, err := c.Root().Find(args)
			if err != nil {
				return err
			}
			if len(rest) > 0 {
				return cli.ArgsError(topic, rest)
			}
			return topic.Help()
		},
	}
}

func versionCommand() *cobra.Command {
	return &cobra.Command{
		Use:   "version",
		Short: "Print the version",
		Args:  cobra.NoArgs,
		Run:   func(c *cobra.Command, _ []string) { fmt.Fprintln(c.OutOrStdout(), version.Line()) },
	}
}
