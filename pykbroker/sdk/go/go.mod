module pykbroker

go 1.18
