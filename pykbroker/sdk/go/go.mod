module pykbroker

go 1.27
