package bugreport

import (
	"coup/nemesis/catalogue"
	"coup/workload"
)

// schema describes the tables of the workload sql, and the schema changes among the steps.
func (r *Report) schema(p *page) {
	system, described := r.Software.(interface{ DescribeSQL(...string) []string })
	if !described || !workload.TraitsOf(r.run.Options.Workload).SQL {
		return
	}
	var operations []string
	for _, step := range r.steps {
		fault, _ := catalogue.Find(step.Fault)
		operations = append(operations, fault.Maintenance)
	}
	p.heading("Schema")
	p.printf("The client created these tables, without any index or constraint that the server refused. " +
		"The forms of the schema changes in the steps follow, if there are any.\n\n")
	p.code(system.DescribeSQL(operations...)...)
}
