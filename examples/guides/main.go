// Command guides is the leasehold command with the Go code of the guides.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/command"
	"github.com/leasehold/leasehold/pkg/runner"
	"github.com/leasehold/leasehold/pkg/workflow"
)

func main() {
	p := runner.Builtins()
	p.Tools = append(p.Tools, charge.Factory(), refund.Factory(), ship.Factory(), transfer.Factory())
	p.Workflows = append(p.Workflows, checkout, packer, share,
		workflow.Define("account", account),
		workflow.Define("batch", batch),
		workflow.Define("buy", buy),
		workflow.Define("cart", cart),
		workflow.Define("collect", collect),
		workflow.Define("count_failures", countFailures),
		workflow.Define("crawl", crawl),
		workflow.Define("pay_invoice", payInvoice),
		workflow.Define("remind", remind),
		workflow.Define("renew", renew),
		workflow.Define("rent", rent),
		workflow.Define("report", report),
		workflow.Define("review", review),
		workflow.Define("ship_all", shipAll),
		workflow.Define("ship_checked", shipChecked),
		workflow.Define("ship_if_cheap", shipIfCheap),
		workflow.Define("split_bill", splitBill),
		workflow.Define("ship_or_refund", shipOrRefund),
		workflow.Define("ship_when_paid", shipWhenPaid),
		workflow.Define("triage", triage),
		workflow.Define("trial", trial),
		workflow.Define("welcome", welcome))
	os.Exit(command.Main(p))
}
