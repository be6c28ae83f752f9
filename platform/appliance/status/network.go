package status

// Network is the part of a machine's network settings that the console's form edits.
type Network struct {
	TimeServers []string
	Interfaces  []Interface
}

// Interface is a network interface with its settings, as in settings.Addressing.
type Interface struct {
	Name, MAC                        string
	DHCP                             bool
	Addresses, Gateways, NameServers []string
	// These are in use now, whether they are from the settings or from DHCP.
	CurrentAddresses, CurrentGateways, CurrentNameServers []string
}
