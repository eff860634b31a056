"""Cuts the power of a whole broker, and judges what its clients read after the restart.

disk        the simulated disk, which records its state at chosen calls
running     a broker in this process, and a client of it
workload    a project, schemas, transactions and a group, and the history of what was acknowledged
verdict     what must hold after the restart
simulation  runs one seed
"""
