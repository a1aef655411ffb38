package cli

import (
	"errors"
	"strings"
)

// YesNo is a boolean flag that accepts yes and no, like a Redis directive.
type YesNo bool

func (v *YesNo) String() string {
	if *v {
		return "yes"
	}
	return "no"
}

func (v *YesNo) Set(text string) error {
	if text = strings.ToLower(text); text != "yes" && text != "no" {
		return errors.New("expected yes or no")
	}
	*v = text == "yes"
	return nil
}

func (*YesNo) Type() string { return "yes" }
