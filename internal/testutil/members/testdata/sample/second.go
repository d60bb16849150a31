package sample

const Second Result = 7

func InSecondFile() Result { return Second }
