"""Each piece of advice about a file names only options that its front end has, and works when it is followed.

cases/        the inputs that cause the messages; case.py explains a row
running.py    gives a case to a front end, and knows the front end's real options
reading.py    takes the alternatives from a printed message
following.py  changes the options as an alternative says
places.py     finds the code that names an option, and notes which of it a message came from
"""
