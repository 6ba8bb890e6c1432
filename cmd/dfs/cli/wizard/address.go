package wizard

import (
	"context"

	"dfs/host/setup"
	"dfs/internal/base/escape"
)

// chooseAddress gives a new node its --advertise now. So it gets the address of the plan, whatever the routes are later.
func (w *wizard) chooseAddress(ctx context.Context) (err error) {
	if w.config != nil {
		return nil
	}
	var members []string
	if w.Token != nil {
		members = w.Token.Addrs
	}
	w.Node.Advertise, err = setup.AddressToAdvertise(ctx, w.Node, members)
	return err
}

// addressLines shows the result of chooseAddress.
func (w *wizard) addressLines() []string {
	if w.config != nil {
		return nil
	}
	line := "  address    " + escape.Line(w.Node.Advertise)
	device, isOffLAN := setup.InterfaceOf(w.Node.Advertise)
	if device != "" {
		line += ", on " + escape.Line(device)
	}
	if isOffLAN {
		return []string{line, "Your LAN may not reach that address, and the files are away whenever this box lacks it. " +
			"--advertise chooses another."}
	}
	return []string{line}
}
