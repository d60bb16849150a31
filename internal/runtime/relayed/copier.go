package relayed
