package config

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/node/admission"
)

// outputClasses holds the name of each client class, indexed like admission.Limits.Output.
var outputClasses = [...]string{
	admission.ClassNormal:  "normal",
	admission.ClassReplica: "slave",
	admission.ClassPubSub:  "pubsub",
}

// outputLimits is the kind for client-output-buffer-limit. The input consists of one or more groups of "<class> <hard>
// <soft> <seconds>". Classes that are not mentioned keep their limits.
type outputLimits struct{}

func (outputLimits) parse(current value, text string) (value, string) {
	args := strings.Split(text, " ")
	if text == "" || len(args)%4 != 0 {
		return value{}, "Wrong number of arguments in buffer limit configuration."
	}
	limits := parseOutputLimits(current.text)
	for ; len(args) > 0; args = args[4:] {
		class := outputClass(args[0])
		if class < 0 {
			return value{}, "Invalid client class specified in buffer limit configuration."
		}
		hard, okHard := ParseMemory(args[1])
		soft, okSoft := ParseMemory(args[2])
		seconds, err := strconv.Atoi(args[3])
		if !okHard || !okSoft || err != nil || seconds < 0 {
			return value{}, "Error in hard, soft or soft_seconds setting in buffer limit configuration."
		}
		limits[class] = admission.OutputLimit{Hard: hard, Soft: soft, SoftSeconds: seconds}
	}
	return value{text: formatOutputLimits(limits)}, ""
}

func outputClass(name string) int {
	name = strings.ToLower(name)
	if name == "replica" {
		name = "slave"
	}
	for class, n := range outputClasses {
		if n == name {
			return class
		}
	}
	return -1
}

func formatOutputLimits(limits [3]admission.OutputLimit) string {
	parts := make([]string, len(limits))
	for class, l := range limits {
		parts[class] = fmt.Sprintf("%s %d %d %d", outputClasses[class], l.Hard, l.Soft, l.SoftSeconds)
	}
	return strings.Join(parts, " ")
}

// parseOutputLimits parses the output of formatOutputLimits. An empty string means no limits.
func parseOutputLimits(text string) (limits [3]admission.OutputLimit) {
	args := strings.Fields(text)
	for class := range limits {
		if len(args) < 4*(class+1) {
			break
		}
		hard, _ := ParseMemory(args[4*class+1])
		soft, _ := ParseMemory(args[4*class+2])
		seconds, _ := strconv.Atoi(args[4*class+3])
		limits[class] = admission.OutputLimit{Hard: hard, Soft: soft, SoftSeconds: seconds}
	}
	return limits
}
