package migrate

import "slices"

// A ControlledFailure is a failure of the run that a control belongs to.
type ControlledFailure struct {
	Key       string // of its answer
	Signature string
	ErrorCode string // empty if it has none
}

// Control returns the format of control.json. Version 1 had no answers, but implies them for the failures of its run.
func Control(failures []ControlledFailure) Format {
	return Format{Version: 2, field: "schema", convert: func(control jsonObject, _ int) error {
		answers := map[string]string{}
		undecided := stringsAt(control, "undecided") // these were due after the control had ended
		shown := stringsAt(control, "signatures")
		for _, f := range failures {
			codes := stringsAt(control, "error_codes", f.Signature)
			switch {
			case slices.Contains(undecided, f.Signature):
				answers[f.Key] = "undecided"
			case !slices.Contains(shown, f.Signature):
				answers[f.Key] = "absent"
			case f.ErrorCode != "" && codes != nil && !slices.Contains(codes, f.ErrorCode):
				answers[f.Key] = "another failure"
			default:
				answers[f.Key] = "reproduced"
			}
		}
		control["answers"] = answers
		return nil
	}}
}
