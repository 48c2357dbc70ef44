"""Gives an executor's workers what a sweep would have used in the calling process.

pools.py        what can be known about an executor: its processes, its size and its initializer
markers.py      the file whose removal stops the tasks, also after the caller was killed
parcel.py       packs the arguments once, and opens them for each run
references.py   the objects and the module variables that the user's code refers to
uses.py         the names that a function reads and writes
pickling.py     a pickler that keeps hooks and views, and sends large arrays through a file
settings.py     the settings of the process and of the thread that results depend on
"""
