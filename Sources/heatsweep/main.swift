import HeatsweepKit

Heatsweep.main()
